// A user's project that has the package `cairn-kv`, and the processes that its programs start.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  copyFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { writeLibrary } from "../../build/client/main.ts";
import { hasProgram } from "./other-program.ts";
import { repositoryDirectory } from "./reference.ts";
import { PROC } from "./requirements.ts";

/** The runtime for programs that work on both Node and Bun. */
export const RUNTIME = hasProgram("node") ? "node" : process.execPath;

/** Creates a temporary project with the ES modules and the compiled executable, and returns its directory. */
export async function createProject() {
  const project = realpathSync(mkdtempSync(join(tmpdir(), "cairn-project-")));
  const installed = join(project, "node_modules", "cairn-kv");
  for (const name of ["main", "client", "member"]) await writeLibrary(name, join(installed, "lib"));
  copyFileSync(join(repositoryDirectory, "package.json"), join(installed, "package.json"));
  symlinkSync(join(repositoryDirectory, "dist", "cairn"), join(installed, "lib", "cairn"));
  return project;
}

/** Starts a program in which `kv` is the opened location. `exited` resolves with its exit code or signal. */
export function startProgram(project, location, body, runtime = RUNTIME, env = {}) {
  const code = `import { open } from "cairn-kv"; const kv = await open(${JSON.stringify(location)}); ${body}`;
  const args = runtime === "node" ? ["--input-type=module", "-e", code] : ["-e", code];
  const child = spawn(runtime, args, { cwd: project, env: { ...process.env, ...env } });
  const exited = once(child, "close").then(([status, signal]) => status ?? signal);
  const program = { child, exited, lines: [], errors: "" };
  createInterface(child.stdout).on("line", (line) => program.lines.push(line));
  child.stderr.on("data", (text) => {
    program.errors += text;
  });
  return program;
}

/** Returns the IDs of the processes that have exactly this argument. */
export function processesWith(argument) {
  if (process.platform !== "linux") {
    const table = execFileSync("ps", ["-axww", "-o", "pid=,args="], { encoding: "utf8" });
    const rows = table.split("\n").filter((row) => `${row} `.includes(` ${argument} `));
    return rows.map((row) => Number.parseInt(row, 10));
  }
  const hasArgument = (pid) => {
    try {
      return readFileSync(`${PROC}/${pid}/cmdline`, "utf8").includes(`\0${argument}\0`);
    } catch {
      return false; // The process has just exited.
    }
  };
  return readdirSync(PROC).map(Number).filter(Boolean).filter(hasArgument);
}

/** Returns the process IDs of the members of a data directory, including those that are starting. */
export function membersOf(directory) {
  return processesWith(`--data-dir=${directory}`);
}

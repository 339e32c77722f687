/**
 * `npm run packages`: what a user gets who has only Node. Installs the packages into an empty folder, and runs a member, the
 * README's programs, the examples and the program of the first version with them.
 *
 *   packed    from the files of `npm pack`; this is the default
 *   git       from this repository as a git address, as of its last commit
 *   archive   from the archive of `npm run release`
 */
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { repositoryDirectory as root } from "../../support/reference.ts";
import { checkTypes, filesOf, pack, readmeArguments, run } from "./commands.ts";
import { runHonoExample } from "./hono-example.ts";
import { compilers } from "./matrix-compilers.ts";
import { tracers } from "./matrix-tracers.ts";
import { followReadme, prebuiltClone } from "./readme-commands.ts";
import { runWorkerExample } from "./worker-example.ts";

/** What npm itself starts, and git; nothing else is on the path. */
const PROGRAMS = ["node", "npm", "npx", "sh", "env", "git", "basename", "sed", "uname"];
/** The cheapest tracer and the oldest Bun of `npm run packages:matrix`. */
const MATRIX_ROWS = ["traced by nft, on Node", "traced by nft, on Bun", "compiled by Bun 1.3.14"];
const STARTED = "ready to serve client requests";

const work = mkdtempSync(join(tmpdir(), "cairn-packages-"));
const bin = join(work, "bin");

/** How the packages come to the user, as arguments of `npm install`. */
const SOURCES: Readonly<Record<string, () => string[]>> = {
  packed: () => pack(join(work, "packed")),
  git: () => readmeArguments(root),
  archive() {
    run(root, [process.execPath, "build/release/main.ts", "--local"]);
    return filesOf(join(root, "dist", "release"), ".tar.gz");
  },
};

/** Writes the programs that a user would have; returns how each one is started. */
function writePrograms(folder: string): string[][] {
  const readme = readFileSync(join(root, "README.md"), "utf8");
  const inReadme = Array.from(readme.matchAll(/^```js\n(.*?)^```$/gms), ([, program], at) => {
    writeFileSync(join(folder, `readme-${at}.mjs`), program!);
    return [`readme-${at}.mjs`];
  });
  const first = readFileSync(join(import.meta.dir, "first-version.ts"), "utf8");
  writeFileSync(join(folder, "first-version.mts"), first);
  const script = new Bun.Transpiler({ loader: "ts" }).transformSync(first);
  writeFileSync(join(folder, "first-version.mjs"), script);
  const examples = filesOf(join(root, "examples"), ".mjs");
  for (const path of examples) copyFileSync(path, join(folder, path.split("/").at(-1)!));
  return [...inReadme, ["first-version.mjs"], ...examples.map(startOf)];
}

function startOf(path: string): string[] {
  const name = path.split("/").at(-1)!;
  return name.includes(".test.") ? ["--test", name] : [name];
}

async function runMember(folder: string): Promise<Bun.Subprocess> {
  const command = [join(folder, "node_modules/.bin/cairn"), "server", "--data-dir", "data"];
  const member = Bun.spawn(command, {
    cwd: folder,
    env: { ...process.env, PATH: bin },
    stderr: "pipe",
    detached: true,
  });
  let log = "";
  for await (const part of member.stderr.pipeThrough(new TextDecoderStream())) {
    log += part;
    if (log.includes(STARTED)) return member;
  }
  throw new Error(`${command.join(" ")} did not start:\n${log}`);
}

async function tryOut(source: string): Promise<void> {
  const packages = SOURCES[source]!();
  const folder = join(work, source, "empty");
  mkdirSync(folder, { recursive: true });
  const user = { PATH: bin };
  run(folder, ["npm", "install", ...packages], user);
  const programs = writePrograms(folder);
  checkTypes(folder, ["first-version.mts"], { module: "nodenext" });
  // Projects for browsers and Workers do not have the types of Node.
  writeFileSync(join(folder, "web.mts"), 'export * from "cairn-kv/client/fetch";');
  checkTypes(folder, ["web.mts"], { module: "nodenext", types: [], lib: ["es2022", "dom"] });
  const member = await runMember(folder);
  try {
    for (const program of programs) run(folder, ["node", ...program], user);
    // In this version of Bun, a member runs in a thread.
    run(folder, [process.execPath, "first-version.mjs"], user);
    await runWorkerExample(folder);
    await runHonoExample(folder);
  } finally {
    process.kill(-member.pid, "SIGTERM");
    await member.exited;
  }
  if (source === "git") await followReadme(join(work, source), root);
  if (source !== "packed") return;
  await followReadme(work, prebuiltClone(work, join(folder, "node_modules")));
  const rows = { ...tracers(work, () => packages), ...compilers(work, () => packages) };
  for (const name of MATRIX_ROWS) await rows[name]();
}

const sources = process.argv.slice(2);
mkdirSync(bin);
for (const name of PROGRAMS) symlinkSync(Bun.which(name)!, join(bin, name));
try {
  for (const source of sources.length === 0 ? ["packed"] : sources) await tryOut(source);
} finally {
  rmSync(work, { recursive: true, force: true });
}

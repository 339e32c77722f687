#!/usr/bin/env node
/**
 * The command `cairn` of the npm package. Where Node can, the executable takes the place of this process;
 * elsewhere it is a child that gets every signal, and its end is the end of this process.
 */
import { spawn } from "node:child_process";
import { executablePath, startFailureText } from "../../src/client/embed/executable-path.ts";
import { HIJACKING } from "../../src/client/embed/member-environment.ts";

const FORWARDED: readonly NodeJS.Signals[] = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR2"];

function run(path: string, args: readonly string[]): void {
  for (const name of Object.keys(process.env)) if (HIJACKING.test(name)) delete process.env[name];
  if (process.platform !== "win32" && process.execve !== undefined) {
    process.execve(path, ["cairn", ...args], process.env);
  }
  const child = spawn(path, args, { argv0: "cairn", stdio: "inherit" });
  for (const signal of FORWARDED) process.on(signal, () => child.kill(signal));
  child.on("error", (error) => fail(new Error(startFailureText(path, error))));
  child.on("exit", (code, signal) => {
    if (signal === null) process.exit(code ?? 1);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

function fail(error: unknown): void {
  console.error(`cairn: ${(error as Error).message}`);
  process.exitCode = 1;
}

try {
  run(executablePath(), process.argv.slice(2));
} catch (error) {
  fail(error);
}

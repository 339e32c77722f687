// A server process with arguments, environment and files of the test's choice, in a directory of its own: run to its
// end, or until it says that it is ready.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "./cluster/ports.ts";
import { WAIT_MS } from "./limits.ts";
import { MemberProcess } from "./member-process.ts";
import { type MemberKind, serverCommand } from "./reference-etcd.ts";
import { type Ended, runProgram } from "./run-program.ts";

const made: string[] = [];
const started: MemberProcess[] = [];

export function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "cairn-server-"));
  made.push(directory);
  return directory;
}

/** For afterAll. Also kills the members that a failed test has left running. */
export function removeServerDirectories(): void {
  for (const member of started.splice(0)) member.signal("SIGKILL");
  for (const directory of made.splice(0))
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
}

export async function run(
  kind: MemberKind,
  args: readonly string[],
  environment: Record<string, string> = {},
): Promise<Ended> {
  const cmd = [...serverCommand(kind), ...args];
  return await runProgram({ cmd, cwd: newDirectory(), environment, limitMs: WAIT_MS });
}

/** Free ports, and advertised URLs that need none. */
export async function memberFlags(): Promise<string[]> {
  const client = `http://127.0.0.1:${await freePort()}`;
  const peer = `http://127.0.0.1:${await freePort()}`;
  return [
    ...["--name=m", `--listen-client-urls=${client}`, `--advertise-client-urls=${client}`],
    `--listen-peer-urls=${peer}`,
    "--initial-advertise-peer-urls=http://127.0.0.1:2",
    "--initial-cluster=m=http://127.0.0.1:2",
  ];
}

export type Running = MemberProcess;

const READY = /notified init daemon|failed to notify/;

/** Returns when the log has said `awaited`. */
export async function start(
  args: readonly string[],
  environment: Record<string, string> = {},
  files: Record<string, string> = {},
  awaited: RegExp = READY,
): Promise<Running> {
  const directory = newDirectory();
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const command = [...serverCommand("cairn"), ...args];
  const logPath = join(newDirectory(), "server.log");
  const member = new MemberProcess({ command, directory, logPath, environment });
  started.push(member);
  await member.waitForLog(awaited);
  return member;
}

export function messagesOf(log: string): string[] {
  return log
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line).msg);
}

export async function health(url: string, unix?: string): Promise<number> {
  const answer = await fetch(`${url}/health`, unix === undefined ? {} : { unix });
  await answer.text();
  return answer.status;
}

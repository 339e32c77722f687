/** Reads a member's log, and shows a program what an operator would be warned of. */
import type { Readable } from "node:stream";
import { UNARCHIVED_STOP } from "../../base/embedding-messages.ts";
import { clock } from "./clock.ts";

interface LogEntry {
  readonly level?: string;
  readonly msg?: string;
  readonly error?: string;
  readonly [field: string]: unknown;
}

/** Minimum time between two warnings with the same message. */
const REPEAT_MS = 600_000;
const MESSAGES_MAX = 1000;
/** The member logs this at the level "info", but the program would hang without a word. */
const WAITING = "waiting for another process to release the db file";

const CORRUPT = "this member's data is corrupt";
const CLUSTER_ADVICE = /`cairn (?:util repair|ctl member)|`etcdutl|other member|--wal-dir/;

/** Beginnings of the warnings that are not printed. Any other warning is, including those of later releases. */
const OMITTED: readonly string[] = [
  // These are normal for an embedded member.
  "simple token is not cryptographically signed",
  "check file permission",
  "this platform is suitable for development only",
  "discarded a torn write",
  "db file is flocked",
  // These trace single slow operations.
  "apply request took too long",
  "request stats",
  "waiting for ReadIndex response took too long",
  // These reach the program as errors, or through `onReplaced`.
  "invalid authentication was requested",
  "invalid auth token",
  "failed to apply request",
  "denied a read request",
  "rejected a request because of a limit",
  "failed to start etcd",
  "failed to verify flags",
  "discovery failed",
  "this member was replaced",
  // This reaches the command that has begun the restore. It is also how every preview ends.
  "the restore has failed",
];

export function readLines(stream: Readable, onLines: (lines: string[]) => void): void {
  let rest = "";
  stream.setEncoding("utf8").on("data", (text: string) => {
    const lines = (rest + text).split("\n");
    rest = lines.pop()!;
    onLines(lines);
  });
}

export function parseLine(line: string): LogEntry {
  try {
    return JSON.parse(line) ?? {};
  } catch {
    return {};
  }
}

export function describeEntry({ msg, error }: LogEntry): string | undefined {
  // Like etcd, a member reports every failed start under this misleading message.
  if (msg === "discovery failed") return error;
  if (error && msg?.startsWith(CORRUPT)) return describeCorruption(error);
  return error ? `${msg}: ${error}` : msg;
}

/** Replaces the advice for the operator of a cluster. */
function describeCorruption(error: string): string {
  const facts = error.split(/(?<=[.;]) /).filter((part) => !CLUSTER_ADVICE.test(part));
  return (
    `the store is corrupt: ${facts.join(" ").replace(/[.;]$/, "")}. A copy that was made while the ` +
    "store was open can look like this. Move the directory aside, and restore a backup in its place"
  );
}

/** Takes a warning about the archive, and returns whether the program has a handler for it. */
export type ArchiveReporter = (message: string) => boolean;

/** Returns a function that receives the lines of one member's log, and prints the warnings that `report` declines. */
export function warningPrinter(report?: ArchiveReporter): (line: string) => void {
  const printedMs = new Map<string, number>();
  return (line) => {
    const { level, msg = "", ts: _ts, caller, ...fields } = parseLine(line);
    const isWarning = level === "warn" || level === "error" || level === "fatal" || msg === WAITING;
    if (!isWarning || OMITTED.some((start) => msg.startsWith(start))) return;
    // Files such as .gitignore and .DS_Store are no sign of a wrong directory.
    if (String(fields.filename).startsWith(".")) return;
    const nowMs = clock.monotonicMs();
    if (nowMs - (printedMs.get(msg) ?? -REPEAT_MS) < REPEAT_MS) return;
    if (printedMs.size >= MESSAGES_MAX) printedMs.clear();
    printedMs.set(msg, nowMs);
    if (msg.startsWith(CORRUPT) && fields.error) {
      console.warn(`cairn-kv: ${describeCorruption(fields.error)}`);
      return;
    }
    if (caller === "archive" || "archive" in fields || msg === UNARCHIVED_STOP) {
      const parts = [describeEntry({ ...fields, msg }), fields["what-to-do"]];
      if (report?.(parts.filter(Boolean).join("; "))) return;
    }
    const text =
      msg === WAITING
        ? "waiting for another member to release the data directory; use open() to share it"
        : msg;
    const details = Object.keys(fields).length === 0 ? "" : ` ${JSON.stringify(fields)}`;
    console.warn(`cairn-kv: ${text}${details}`);
  };
}

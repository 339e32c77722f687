/** The protocol between the member of a directory and the programs that share it. */
import type { Backup } from "./archive-option.ts";
import { CAIRN_VERSION } from "./version.ts";

/**
 * Suffix of a shared member's control socket, whose path is the same in every run. The client socket has a random
 * suffix of the same length instead, so that its address cannot reach a later run.
 *
 * Each program keeps a connection to the control socket, and both sides send lines. The program begins with its
 * `greetingOf`, and `cairn ctl` with `CONTROL_LINES.tool`. When the member is ready, it responds with its own and
 * its URL, and then sends its warnings. Every release must keep this exchange and `CONTROL_LINES`, because the programs
 * of two releases share a member during a deploy, and `cairn ctl` works with all of them.
 */
export const CONTROL_SUFFIX = ".control";

/** Returns the settings of a member or a program. Other releases compare this text, so it must not change. */
export function greetingOf(backup?: Backup, version: string = CAIRN_VERSION): string {
  if (!backup?.archive) return version;
  const key = backup.keyFile && ` and the key file ${JSON.stringify(backup.keyFile)}`;
  return `${version} with the archive ${JSON.stringify(backup.archive)}${key}`;
}

/** Time that a program gets to start the next member, which then has that program's settings. */
export const SUCCESSOR_MS = 3000;

/** First words of the lines on the control socket. Durations are in milliseconds, or `Infinity`. */
export const CONTROL_LINES = {
  /** From `cairn ctl`, in place of a version. */
  tool: "tool",
  /** From a program, followed by its process ID, its thread ID and the history that it wants. */
  history: "history",
  /** From the member, followed by the longest history that any other program wants. */
  others: "others",
  /** From a program that is about to change the retention. The member echoes it once no other program can interfere. */
  lock: "lock",
  unlock: "unlock",
  /** From a member that has outlived its starter. A program that can start the next one responds with `replace`. */
  orphaned: "orphaned",
  /** From a program that will start the next member. */
  replace: "replace",
  /** From a member that makes way, followed by the time for which the program must let another one start the next. */
  exiting: "exiting",
  /** From a program. The member closes the connection, after it has stopped if that was the last program. */
  close: "close",
} as const;

/** Keeps the latest lines of the level `error`, so that the doctor can show failures for which it has no check. */
import type { LogFields } from "../../logger.ts";

const MESSAGES_MAX = 8;
const CAUSE_LENGTH_MAX = 300;

export interface LoggedError {
  readonly message: string;
  /** The first line of the field `error` or `reason`, or "". */
  readonly cause: string;
  readonly ageSeconds: number;
}

export class RecentErrors {
  /** By message, from the oldest to the latest. */
  readonly #lines = new Map<string, { cause: string; atMs: number }>();

  add(message: string, { error, reason }: LogFields, atMs: number): void {
    const cause = String(error ?? reason ?? "")
      .slice(0, CAUSE_LENGTH_MAX)
      .split("\n", 1)[0]!;
    this.#lines.delete(message);
    this.#lines.set(message, { cause, atMs });
    if (this.#lines.size > MESSAGES_MAX) this.#lines.delete(this.#lines.keys().next().value!);
  }

  list(nowMs: number): LoggedError[] {
    return Array.from(this.#lines, ([message, { cause, atMs }]) => ({
      message,
      cause,
      ageSeconds: Math.round((nowMs - atMs) / 1000),
    }));
  }
}

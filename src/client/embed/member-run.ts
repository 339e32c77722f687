/** A member that runs for this program: it is followed by its log. */

import { LOCAL_ORIGIN } from "../../base/embedding.ts";
import {
  AWAITING_CALL,
  BUCKET_RECOVERED,
  BUCKET_UNAVAILABLE,
  RETRYING_REQUEST,
  RETRYING_START,
} from "../../base/embedding-messages.ts";
import { poll, type Timer } from "../../io/index.ts";
import { clock } from "./clock.ts";
import { MemberError } from "./member-error.ts";
import { describeEntry, parseLine } from "./member-log.ts";

const LAST_LINES = 20;
/** Line of the log that follows when clients can connect. */
const READY = '"msg":"ready to serve client requests"';
/** Line of the log after another instance has taken over the archive. */
const REPLACED = '"msg":"this member was replaced';
/** End of that line if the member stays up. */
const STANDING_BY = "; rejecting all requests";
/** Line of the log before a replaced member takes over again. */
const RETURNING = "restarting to take over again";
export const KILLED =
  "the member was terminated by SIGKILL, probably because its container or machine ran out of memory";
/** Time after a replacement within which a short script has usually given the archive back. */
const OVERLAP_MS = 5000;
/** Time within which a replaced member that gets a request finds out that its successor has stopped. */
const SUCCESSOR_CHECK_MS = 1500;
/** Time after which a replaced member takes over from a silent successor. */
const SUCCESSOR_SILENCE_MS = 30_000;
const WAITER_POLL_MS = 100;
/** Time that a request gets to recover before its errors count as an outage. */
const RECOVERY_MS = 1000;

export interface RunOptions {
  /** Flags of `cairn server`. Those of the log have no effect, except for the level debug. */
  readonly flags: Readonly<Record<string, string>>;
  readonly onLog: ((line: string) => void) | undefined;
  readonly onReplaced?: ((error: MemberError) => void) | undefined;
}

export abstract class MemberRun {
  /** Aborts when the member has ended; its reason is a MemberError. */
  readonly signal: AbortSignal;
  /** Resolves when the member serves clients, and rejects with a MemberError if it ends before. */
  readonly ready: Promise<void>;
  /** Like `ready`, but also resolves when the member has checked its bucket and awaits a call. */
  readonly checked: Promise<void>;
  /** If this is set, the member may retry its start only while it returns true. */
  isAwaited: (() => boolean) | undefined;
  #retryWatch: Timer | undefined;
  readonly #ended = new AbortController();
  readonly #onLog: RunOptions["onLog"];
  readonly #onReplaced: RunOptions["onReplaced"];
  readonly #lines: string[] = [];
  #isReady = (): void => {};
  #onChecked = (): void => {};
  #isAsked = false;
  #isStopped = false;
  #hasBeenReady = false;
  /** Set from a replacement until the member has taken over again. */
  #replacement: MemberError | null = null;
  #replacedMs = 0;

  constructor({ onLog, onReplaced }: RunOptions) {
    this.#onLog = onLog;
    this.#onReplaced = onReplaced;
    this.signal = this.#ended.signal;
    this.ready = new Promise((resolve, reject) => {
      this.#isReady = resolve;
      this.signal.addEventListener("abort", () => reject(this.signal.reason));
    });
    this.checked = new Promise((resolve, reject) => {
      this.#onChecked = () => {
        this.#endRetryWatch();
        resolve();
      };
      this.ready.then(resolve, reject);
    });
    this.checked.catch(() => {}); // nobody waits for a member that is stopped while it starts
  }

  /** The member has shut down cleanly, on request or with --idle-exit. */
  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** See `EmbeddedLink`. A call fails without using up its timeout once it is clear that the successor stays. */
  awaitsReturn(waitedMs: number, timeoutMs: number): boolean {
    if (this.#replacement === null || timeoutMs > SUCCESSOR_SILENCE_MS) return true;
    return waitedMs < SUCCESSOR_CHECK_MS || clock.monotonicMs() - this.#replacedMs < OVERLAP_MS;
  }

  /** Stops the member, and resolves when it has ended. */
  abstract end(): Promise<void>;

  protected async endBy(ask: () => void): Promise<void> {
    if (this.signal.aborted) return;
    const ended = new Promise((resolve) => this.signal.addEventListener("abort", resolve));
    this.#isAsked = true;
    ask();
    await ended;
  }

  protected hear(lines: readonly string[]): void {
    for (const line of lines) {
      if (line.includes(READY)) this.#noteReady();
      else if (line.includes(RETRYING_START)) this.#watchRetry(0);
      else if (line.includes(RETRYING_REQUEST) && !this.#hasBeenReady)
        this.#watchRetry(RECOVERY_MS);
      else if (line.includes(BUCKET_RECOVERED)) this.#endRetryWatch();
      else if (line.includes(AWAITING_CALL)) this.#onChecked();
      else if (line.includes(RETURNING)) this.#replacement = null;
      else if (line.includes(REPLACED)) this.#noteReplaced(line);
      this.#onLog?.(line);
    }
    this.#lines.push(...lines);
    this.#lines.splice(0, this.#lines.length - LAST_LINES);
  }

  /** A takeover that succeeds after every call has given up would displace another instance for nothing. */
  #watchRetry(graceMs: number): void {
    if (graceMs === 0) this.#endRetryWatch();
    const outageMs = clock.monotonicMs() + graceMs;
    this.#retryWatch ??= poll(clock, WAITER_POLL_MS, async () => {
      if (this.signal.aborted) return this.#endRetryWatch();
      if (this.#isAsked || clock.monotonicMs() < outageMs || this.isAwaited?.() !== false) return;
      void this.end();
      this.failed(BUCKET_UNAVAILABLE);
    });
  }

  #endRetryWatch(): void {
    this.#retryWatch?.cancel();
    this.#retryWatch = undefined;
  }

  #noteReady(): void {
    this.#endRetryWatch();
    this.#hasBeenReady = true;
    this.#isReady();
  }

  #noteReplaced(line: string): void {
    const cause = parseLine(line).error;
    const error = new MemberError(`the member was replaced by another instance: ${cause}`);
    error.code = "REPLACED";
    this.#replacement = error;
    this.#replacedMs = clock.monotonicMs();
    if (this.#hasBeenReady) this.#onReplaced?.(error);
    else if (line.includes(STANDING_BY)) {
      // Several instances have started at once. The program gets its member before it is told.
      this.#noteReady();
      setTimeout(() => this.#onReplaced?.(error), 0);
    }
  }

  /** Notes the end of the member: by itself with an exit code, or by a signal. */
  protected hasEnded(code: number | null, signal: string | null): void {
    if (this.#replacement !== null) {
      this.#ended.abort(this.#replacement);
      return;
    }
    this.#isStopped = code === 0 || (this.#isAsked && signal !== null);
    if (this.#isStopped)
      this.failed(this.#isAsked ? "the member was stopped" : "the member has shut down");
    else if (signal === "SIGKILL") this.failed(KILLED);
    else if (signal !== null) this.failed(`the member was terminated by ${signal}`);
    else this.failed(this.#lastWords() ?? `the member exited with code ${code}`);
  }

  protected failed(why: string): void {
    this.#ended.abort(new MemberError(why));
  }

  /** Returns the last error of the log, or what the program said without its log. */
  #lastWords(): string | undefined {
    const lines = this.#lines.map(parseLine).reverse();
    const last =
      lines.find(({ level = "" }) => ["error", "fatal"].includes(level)) ??
      lines.find(({ error }) => error !== undefined); // settings that do not fit together are a warning
    if (last !== undefined) return describeEntry(last);
    return this.#lines.find((line) => line !== "" && !line.startsWith("{"));
  }
}

/** Returns the command line of a member whose log can be followed. */
export function argumentsOf(flags: RunOptions["flags"]): string[] {
  const log = {
    "log-level": flags["log-level"] === "debug" ? "debug" : "info",
    "log-outputs": "stderr",
    "log-format": "json",
  };
  return Object.entries({ cors: LOCAL_ORIGIN, ...flags, ...log }).map(
    ([name, value]) => `--${name}=${value}`,
  );
}

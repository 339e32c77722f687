/** Runs a member's work on its witness: delivers each result in a turn, remembers failures, and schedules retries. */
import { backoffDelayMs } from "../../base/backoff-delay.ts";
import type { Clock, Timer } from "../../io/index.ts";

const RETRY_MS = 500;
const RETRY_MAX_MS = 30_000;

/** Work that can fail independently of the others. */
export type Task = "read" | "write" | "archive" | "removal";

export class WitnessTasks {
  /** The error of each task whose latest attempt has failed. */
  readonly failures = new Map<Task, string>();
  isStopped = false;
  readonly #clock: Clock;
  readonly #deliver: (report: () => void) => void;
  readonly #retryCounts = new Map<Task, number>();
  readonly #timers = new Map<Task, Timer>();

  constructor(clock: Clock, deliver: (report: () => void) => void) {
    this.#clock = clock;
    this.#deliver = deliver;
  }

  /** Resolves when the outcome of `call` has been delivered. */
  await<Result>(
    task: Task,
    call: Promise<Result>,
    fail: () => void,
    succeed: (result: Result) => void,
  ): Promise<void> {
    return call.then(
      (result) =>
        this.#report(() => {
          this.reset(task);
          succeed(result);
        }),
      ({ message }: Error) =>
        this.#report(() => {
          this.failures.set(task, message);
          fail();
        }),
    );
  }

  /** Forgets a task's failure and its backoff. */
  reset(task: Task): void {
    this.failures.delete(task);
    this.#retryCounts.delete(task);
  }

  isRetrying(task: Task): boolean {
    return this.#retryCounts.has(task);
  }

  retry(task: Task, run: () => void): void {
    const count = this.#retryCounts.get(task) ?? 0;
    this.#retryCounts.set(task, count + 1);
    this.schedule(task, backoffDelayMs(count, RETRY_MS, RETRY_MAX_MS), run);
  }

  /** Replaces the task's timer. */
  schedule(task: Task, delayMs: number, run: () => void): void {
    if (this.isStopped) return;
    this.#timers.get(task)?.cancel();
    this.#timers.set(task, this.#clock.setTimer(delayMs, run));
  }

  stop(): void {
    this.isStopped = true;
    for (const timer of this.#timers.values()) timer.cancel();
  }

  /** A report runs in a turn of its own, so that its errors do not become rejections. */
  #report(run: () => void): Promise<void> {
    return new Promise((resolve) => {
      if (this.isStopped) return resolve();
      this.#clock.soon(() => {
        resolve();
        if (!this.isStopped) this.#deliver(run);
      });
    });
  }
}

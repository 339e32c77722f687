/** Decides when a member tests a write to its witness. */
import type { Clock } from "../../io/index.ts";
import type { RaftMember } from "../../raft/index.ts";
import type { WitnessTasks } from "./witness-tasks.ts";
import type { WriteCheck } from "./write-check.ts";

/** README.md has the cost of this interval. */
const WRITE_INTERVAL_MS = 60_000;
/** Minimum time between two tests by `refresh`, which an open console calls every few seconds. */
const REFRESH_WRITE_MS = 15_000;

export interface WriteScheduleParts {
  readonly clock: Clock;
  readonly raft: RaftMember;
  readonly writeCheck: WriteCheck;
}

export class WriteSchedule {
  /** False until the first test, and again once the member is no longer one of two voters. */
  isActive = false;
  readonly #parts: WriteScheduleParts;
  readonly #tasks: WitnessTasks;
  #refreshedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: WriteScheduleParts, tasks: WitnessTasks) {
    this.#parts = parts;
    this.#tasks = tasks;
  }

  begin(): void {
    this.isActive = true;
    void this.#test();
  }

  /** Tests a write now, unless the previous call has done so recently and no write has failed since. */
  async refresh(): Promise<void> {
    const nowMs = this.#parts.clock.monotonicMs();
    if (!this.#tasks.failures.has("write") && nowMs < this.#refreshedMs + REFRESH_WRITE_MS) return;
    this.#refreshedMs = nowMs;
    await this.#test();
  }

  /** Schedules the test that follows a failed write. */
  retry(): void {
    this.#tasks.retry("write", () => void this.#test());
  }

  async #test(): Promise<void> {
    const { raft, writeCheck } = this.#parts;
    const retry = (): void => this.retry();
    const repeat = (): void =>
      this.#tasks.schedule("write", WRITE_INTERVAL_MS, () => void this.#test());
    if (raft.claimState() === null) this.isActive = false;
    else await this.#tasks.await("write", writeCheck.run(), retry, repeat);
  }
}

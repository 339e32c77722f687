/** Decides when history must give way to the memory limit: if memory is short, and history is what holds it. */
import type { Clock } from "../../io/index.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";
import type { SpaceAccount } from "./space-account.ts";

export interface HistoryInMemoryParts {
  readonly account: Pick<SpaceAccount, "historyMemoryBytes">;
  readonly memory: Pick<MemoryGuard, "isShort" | "excessBytes" | "limitBytes">;
  readonly clock: Clock;
}

/** History below this fraction of the limit is never compacted, because the guard would not notice the difference. */
const NEGLIGIBLE_FRACTION = 1 / 64;
/** From this fraction on, history is compacted even if it is smaller than the shortage. */
const NOTABLE_FRACTION = 1 / 16;
/** From this fraction on, history is compacted even if the previous compaction did not help. */
const DOMINANT_FRACTION = 1 / 4;
/** Time that the memory of compacted history may take to return to the system. */
const RELEASE_MS = 2500;

/** A compaction that began while memory was short. */
interface Attempt {
  readonly historyBytes: number;
  readonly excessBytes: number;
  /** Time at which its effect can be judged. Infinity while it runs. */
  judgedMs: number;
}

export class HistoryInMemory {
  readonly #parts: HistoryInMemoryParts;
  #attempt: Attempt | null = null;

  constructor(parts: HistoryInMemoryParts) {
    this.#parts = parts;
  }

  isExceeded(): boolean {
    const { account, memory, clock } = this.#parts;
    const attempt = this.#attempt;
    if (!memory.isShort()) {
      if (attempt !== null && Number.isFinite(attempt.judgedMs)) this.#attempt = null;
      return false;
    }
    const bytes = account.historyMemoryBytes();
    if (!this.#holdsMemory(bytes)) return false;
    if (attempt === null || bytes >= attempt.historyBytes) return true;
    if (clock.monotonicMs() < attempt.judgedMs) return false;
    const freedBytes = attempt.historyBytes - bytes;
    const hasHelped = attempt.excessBytes - memory.excessBytes() >= freedBytes / 4;
    return hasHelped || bytes >= memory.limitBytes * DOMINANT_FRACTION;
  }

  /** Returns whether memory is short, and a compaction is about to free some. */
  isReliefExpected(): boolean {
    const { memory, clock } = this.#parts;
    if (this.isExceeded()) return true;
    return (
      this.#attempt !== null && clock.monotonicMs() < this.#attempt.judgedMs && memory.isShort()
    );
  }

  /** Notes that a compaction is running, whichever member has requested it. */
  noteRunning(): void {
    if (this.#attempt?.judgedMs === Number.POSITIVE_INFINITY) return;
    const { account, memory } = this.#parts;
    if (!memory.isShort()) return;
    const historyBytes = account.historyMemoryBytes();
    if (!this.#holdsMemory(historyBytes)) return;
    const excessBytes = memory.excessBytes();
    this.#attempt = { historyBytes, excessBytes, judgedMs: Number.POSITIVE_INFINITY };
  }

  noteFinished(): void {
    if (this.#attempt?.judgedMs !== Number.POSITIVE_INFINITY) return;
    this.#attempt.judgedMs = this.#parts.clock.monotonicMs() + RELEASE_MS;
  }

  #holdsMemory(historyBytes: number): boolean {
    const { memory } = this.#parts;
    const neededBytes = Math.min(memory.excessBytes(), memory.limitBytes * NOTABLE_FRACTION);
    return historyBytes >= Math.max(neededBytes, memory.limitBytes * NEGLIGIBLE_FRACTION);
  }
}

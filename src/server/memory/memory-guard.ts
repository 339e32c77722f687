/**
 * Keeps the process below its memory limit. Calls that make it grow ask the guard first: puts, new
 * leases and watchers, and long lists. Calls that free memory never ask, so deletes, compactions
 * and the end of leases always go through, and so do heartbeats.
 *
 * The guard looks at the memory of the whole process, because no sum of parts would count the
 * runtime and its garbage. There are three marks below the limit. Above each of them garbage is
 * collected first. If that does not help, requests are refused: first writes, then also long lists,
 * whose memory is free again once they are sent. Clients that ask for the most memory are refused
 * first.
 *
 * | above mark | writes | lists |
 * |---|---|---|
 * | 1 | the largest askers are refused | |
 * | 2 | all are refused | the largest askers are refused |
 * | 3 | all are refused | all are refused |
 *
 * The memory above the third mark is for work that cannot be refused, such as applying entries that
 * other members have committed.
 */
import { type CallContext, type EtcdError, errMemoryLimit } from "../../api/index.ts";
import type { Clock, Logger, ProcessMemory, Timer } from "../../io/index.ts";
import { AskerShares } from "./asker-shares.ts";
import { divideMemory, type MemoryShares } from "./memory-shares.ts";

const MIB = 1024 * 1024;
/** Memory that the runtime takes before a member holds any data. */
const RUNTIME_BYTES = 80 * MIB;
/**
 * Smallest margin between the first mark and the limit, unless that is more than half of what the
 * runtime leaves.
 */
const MARGIN_BYTES_MIN = 96 * MIB;
const MARGIN_PART = 1 / 5;
/**
 * Free memory at each mark, as a fraction of the margin. Caches may still grow above the second
 * mark.
 */
const MARKS = [1, 3 / 4, 1 / 4] as const;
/**
 * Time between two looks at the process's memory. Growth by LOOK_GROWTH_PART of the limit also
 * triggers one.
 */
const LOOK_INTERVAL_MS = 50;
const LOOK_GROWTH_PART = 1 / 64;
/** Time between two looks while the memory is above a mark and still growing. */
const LOOK_PRESSED_MS = 10;
/**
 * Pause before the next forced collection, as a multiple of the last one's duration. Indexed by
 * pressure.
 */
const COLLECTION_PAUSES = [0, 10, 1, 0] as const;
/** Divisors of the memory shares, indexed by pressure. */
const SHARE_DIVISORS = [1, 4, 16, 16] as const;
const LOG_INTERVAL_MS = 10_000;
/** Time between two readings of the limit, which the system may change while the process runs. */
const LIMIT_INTERVAL_MS = 10_000;

/** Number of marks that the memory has passed. */
type Pressure = 0 | 1 | 2 | 3;

export interface MemoryGuardParts {
  /** Infinity for none. */
  readonly limitBytes: number;
  /** Returns the current limit; absent if it never changes. */
  readonly readLimit?: (() => number) | undefined;
  readonly memory: ProcessMemory;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The part of a call that the guard needs: the client's address. */
type Asking = { readonly context: Pick<CallContext, "peerAddress"> };

export class MemoryGuard {
  refusedCount = 0;
  readonly #parts: MemoryGuardParts;
  #limitBytes: number;
  #nextLimitMs: number;
  readonly #askers = new AskerShares();
  readonly #listeners: ((shares: MemoryShares) => void)[] = [];
  #pressure: Pressure = 0;
  #shares: MemoryShares;
  #grownBytes = 0;
  #nextLookMs = 0;
  #collectedMs = 0;
  #collectionMs = 0;
  /** Memory in use after the last collection. */
  #leftBytes = 0;
  #seenBytes = 0;
  #timer: Timer | null = null;
  #nextLogMs = 0;

  constructor(parts: MemoryGuardParts) {
    this.#parts = parts;
    this.#limitBytes = parts.limitBytes;
    this.#nextLimitMs = parts.readLimit === undefined ? Number.POSITIVE_INFINITY : 0;
    this.#shares = divideMemory(parts.limitBytes);
  }

  get limitBytes(): number {
    return this.#limitBytes;
  }

  /** Current memory shares, which shrink under pressure. */
  get shares(): MemoryShares {
    return this.#shares;
  }

  /** Calls the listener at once and whenever the shares change. */
  onShares(listener: (shares: MemoryShares) => void): void {
    this.#listeners.push(listener);
    listener(this.#shares);
  }

  /** Returns the error for a call that would retain `growthBytes`, or null if there is room. */
  refuse(call: Asking, growthBytes: number): EtcdError | null {
    return this.#refuse(call, growthBytes, 0);
  }

  /**
   * Returns the error for a call whose answer takes `answerBytes` until it is sent, or null if
   * there is room.
   */
  refuseAnswer(call: Asking, answerBytes: number): EtcdError | null {
    return this.#refuse(call, answerBytes, 1);
  }

  #refuse({ context }: Asking, growthBytes: number, sparedMarks: 0 | 1): EtcdError | null {
    const { limitBytes } = this;
    if (limitBytes === Number.POSITIVE_INFINITY || growthBytes === 0) return null;
    const nowMs = this.#parts.clock.monotonicMs();
    this.#grownBytes += growthBytes;
    if (nowMs >= this.#nextLookMs || this.#grownBytes >= limitBytes * LOOK_GROWTH_PART) {
      this.#look(nowMs);
    }
    if (this.#pressure === 0) return null;
    this.#askers.add(context.peerAddress, growthBytes, nowMs);
    const marks = this.#pressure - sparedMarks;
    if (marks < 1 || (marks === 1 && !this.#askers.isLarge(context.peerAddress))) return null;
    this.refusedCount++;
    return errMemoryLimit;
  }

  /** Counts a refusal by another part, and the bytes that it left behind as garbage. */
  noteRefusal(bytes: number): void {
    this.refusedCount++;
    this.#grownBytes += bytes;
    if (this.#grownBytes >= this.limitBytes * LOOK_GROWTH_PART) this.#lookNow();
  }

  /**
   * Looks at the memory if a look is due. Called after any work, because memory also grows without
   * requests that ask.
   */
  note(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs >= this.#nextLimitMs) this.#followLimit(nowMs);
    if (this.limitBytes === Number.POSITIVE_INFINITY) return;
    if (nowMs >= this.#nextLookMs) this.#look(nowMs);
  }

  #followLimit(nowMs: number): void {
    this.#nextLimitMs = nowMs + LIMIT_INTERVAL_MS;
    const limitBytes = this.#parts.readLimit!();
    if (limitBytes === this.#limitBytes) return;
    this.#parts.logger.info("the memory limit has changed", {
      "memory-limit-bytes": Number.isFinite(limitBytes) ? limitBytes : 0,
    });
    this.#limitBytes = limitBytes;
    this.#nextLookMs = 0;
    this.#divide(0);
  }

  #lookNow(): void {
    this.#nextLookMs = 0;
    this.note();
  }

  #look(nowMs: number): void {
    const { memory } = this.#parts;
    this.#nextLookMs = nowMs + LOOK_INTERVAL_MS;
    this.#grownBytes = 0;
    let bytes = memory.residentBytes();
    if (this.#shouldCollect(bytes, nowMs)) {
      memory.collect();
      this.#collectedMs = this.#parts.clock.monotonicMs();
      this.#collectionMs = this.#collectedMs - nowMs;
      bytes = memory.residentBytes();
      this.#leftBytes = bytes;
    }
    const pressure = this.#pressureOf(bytes);
    if (pressure > 0 && bytes > this.#seenBytes) this.#lookSoon();
    this.#seenBytes = bytes;
    if (pressure === this.#pressure) return;
    this.#divide(pressure);
    if (pressure > 0) this.#warn(bytes, nowMs);
  }

  #divide(pressure: Pressure): void {
    this.#pressure = pressure;
    this.#shares = divideMemory(this.#limitBytes, SHARE_DIVISORS[pressure]);
    for (const listener of this.#listeners) listener(this.#shares);
  }

  #lookSoon(): void {
    this.#timer ??= this.#parts.clock.setTimer(LOOK_PRESSED_MS, () => {
      this.#timer = null;
      this.#lookNow();
    });
  }

  /**
   * Returns whether a collection is worthwhile: memory is short and has grown since the last one.
   */
  #shouldCollect(bytes: number, nowMs: number): boolean {
    const pressure = this.#pressureOf(bytes);
    if (pressure === 0) return false;
    if (bytes < this.#leftBytes + this.limitBytes * LOOK_GROWTH_PART) return false;
    return nowMs >= this.#collectedMs + this.#collectionMs * COLLECTION_PAUSES[pressure];
  }

  #pressureOf(bytes: number): Pressure {
    const { limitBytes } = this;
    const marginBytes = Math.min(
      Math.max(MARGIN_BYTES_MIN, limitBytes * MARGIN_PART),
      (limitBytes - RUNTIME_BYTES) / 2,
    );
    const freePart = (limitBytes - bytes) / marginBytes;
    return MARKS.reduce((passed, part) => passed + (freePart < part ? 1 : 0), 0) as Pressure;
  }

  #warn(bytes: number, nowMs: number): void {
    if (nowMs < this.#nextLogMs) return;
    this.#nextLogMs = nowMs + LOG_INTERVAL_MS;
    this.#parts.logger.warn("memory is nearly used up; requests that need more are refused", {
      "resident-bytes": bytes,
      "memory-limit-bytes": this.limitBytes,
      "refused-total": this.refusedCount,
    });
  }
}

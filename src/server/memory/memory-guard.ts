/**
 * Keeps the process below its memory limit. Calls that make it grow ask the guard first: puts, new
 * leases and watchers, other commands that add state, and long lists. Calls that free memory never
 * ask, so deletes, compactions and the end of leases always go through, and so do heartbeats.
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
 *
 * A forced collection stops the process for some milliseconds. It runs when the memory has passed a
 * further mark, when much garbage has piled up, and every few seconds while the memory stays above
 * a mark, because memory that was freed remains resident until it is collected.
 */
import {
  type CallContext,
  type EtcdError,
  errMemoryFull,
  errMemoryLimit,
} from "../../api/index.ts";
import { budget } from "../../base/budget.ts";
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
/** Free memory from which history gives way, so that no request has to be rejected first. */
const NEAR_MARK = 3 / 2;
/**
 * Time between two looks at the process's memory. Growth by LOOK_GROWTH_PART of the limit also
 * triggers one.
 */
const LOOK_INTERVAL_MS = 50;
const LOOK_GROWTH_PART = 1 / 64;
/**
 * Garbage that one unit of the work budget may leave behind. A unit stands for a KiB of data, which
 * is often copied once more. Work on large values can fill the margin between two timed looks.
 */
const GARBAGE_BYTES_PER_UNIT = 2048;
/** Time between two looks while the memory is above a mark and still growing. */
const LOOK_PRESSED_MS = 10;
/**
 * Pause before the next forced collection, as a multiple of the last one's duration. Indexed by
 * pressure.
 */
const COLLECTION_PAUSES = [0, 10, 1, 0] as const;
/**
 * A collection takes longer the more it frees. Above a mark, it therefore runs after this much growth,
 * unless collections would take more than one part in GARBAGE_PAUSE of the time.
 */
const GARBAGE_BYTES_MAX = 16 * MIB;
const GARBAGE_PAUSE = 4;
/** Fraction of the limit from which young garbage is collected whenever the process grows. */
const YOUNG_START_PART = 0.4;
/**
 * During long work, young garbage is collected whenever it may have reached SLICE_GARBAGE_PART of the
 * limit. This starts at the fraction of the limit from which every second collection of the runtime
 * would be a full one (`base/start-environment.ts`).
 */
const SLICE_GARBAGE_PART = 1 / 16;
const SLICE_START_PART = 0.25;
/** Delay of the collection after a release, so that the work that follows a compaction is covered, too. */
const RELEASE_DELAY_MS = 3000;
/**
 * A bulk load writes at least BULK_BYTES_MIN, and ends with the first interval in which it writes less
 * than BULK_INTERVAL_BYTES_MIN. The runtime needs several full collections for that much data anyway.
 */
const BULK_BYTES_MIN = 256 * MIB;
const BULK_INTERVAL_MS = 1500;
const BULK_INTERVAL_BYTES_MIN = 4 * MIB;
/** Above the last mark, garbage may fill this fraction of the remaining memory before it is collected. */
const LAST_ROOM_PART = 1 / 3;
/**
 * Time between two collections that only check whether memory has been freed, unless they would take
 * more than one part in RECHECK_PAUSE of the time.
 */
const RECHECK_MS = 2000;
const RECHECK_PAUSE = 100;
/** The same while writes wait for memory, or are rejected shortly after a large response that may have left by now. */
const RESPONSE_RECHECK_MS = 200;
const RESPONSE_RECHECK_PAUSE = 10;
/**
 * Part of the margin that is meant for deletes, which take memory until they are compacted. If they
 * could need more, writes are rejected that much earlier.
 */
const DELETION_PART = 1 / 4;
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
  /** Returns the memory that deleting all keys would take until the next compaction. */
  readonly deletionBytes?: () => number;
  /** True if the stored values are in memory, too. */
  readonly isInMemory?: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The part of a call that the guard needs: the client's address. */
type Asking = { readonly context: Pick<CallContext, "peerAddress"> };

/**
 * Returns a function for the steps of a start, which runs before there is a guard. It collects garbage
 * once half of the limit is used, because the runtime's own collector falls behind on a busy machine.
 */
export function startCollector(memory: ProcessMemory, limitBytes: number): () => void {
  let lookedUnits = budget.total;
  let collectAtBytes = limitBytes / 2;
  return () => {
    const garbageBytes = (budget.total - lookedUnits) * GARBAGE_BYTES_PER_UNIT;
    if (garbageBytes < limitBytes * LOOK_GROWTH_PART) return;
    lookedUnits = budget.total;
    if (memory.residentBytes() < collectAtBytes) return;
    memory.collect();
    collectAtBytes = memory.residentBytes() + limitBytes * SLICE_GARBAGE_PART;
  };
}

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
  #lookedUnits = budget.total;
  #collectedMs = Number.NEGATIVE_INFINITY;
  #collectionMs = 0;
  /** Time when a response last grew. */
  #responseMs = Number.NEGATIVE_INFINITY;
  /** Time when a write last waited for memory. */
  #awaitedMs = Number.NEGATIVE_INFINITY;
  /** Lowest memory use since the last garbage collection. */
  #leftBytes = 0;
  /** Lowest memory use since the last collection of young garbage. */
  #youngBytes = 0;
  /** Garbage that long work may have left since the last such collection. */
  #sliceGarbageBytes = 0;
  #deletionBytes = 0;
  #seenBytes = 0;
  #timer: Timer | null = null;
  #releaseTimer: Timer | null = null;
  /** Size of the log entries that the current run of writes has left behind. */
  #bulkBytes = 0;
  #bulkTimer: Timer | null = null;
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

  /**
   * Returns the error for writes that would store `bytes` of values, or null if there is room. Only a
   * member that keeps its values in memory can lack it.
   */
  refuseStored(bytes: number): EtcdError | null {
    if (this.#parts.isInMemory !== true) return null;
    this.#lookNow();
    if (this.#pressureOf(this.#seenBytes + bytes) < 3) return null;
    this.refusedCount++;
    return errMemoryFull;
  }

  /** Returns whether the member rejects at least some writes. */
  isShort(): boolean {
    this.note();
    return this.#pressure >= 1;
  }

  /** Returns how much memory must be freed before the member accepts all writes again. */
  excessBytes(): number {
    return Math.max(0, this.#leftBytes - this.#markBytes(MARKS[0]));
  }

  /** Returns whether the process, including its garbage, is near the first mark or above it. */
  mayBeNearLimit(): boolean {
    return this.isShort() || this.#seenBytes >= this.#markBytes(NEAR_MARK);
  }

  /** Like `mayBeNearLimit`, but without the garbage, which it collects if that is needed to find out. */
  isNearLimit(): boolean {
    if (!this.mayBeNearLimit()) return false;
    if (this.#pressure > 0 || this.#leftBytes >= this.#markBytes(NEAR_MARK)) return true;
    const sinceMs = this.#parts.clock.monotonicMs() - this.#collectedMs;
    const hasGrown = this.#seenBytes - this.#leftBytes >= this.limitBytes * LOOK_GROWTH_PART;
    if (!hasGrown || sinceMs < this.#collectionMs * COLLECTION_PAUSES[1]) return false;
    this.#seenBytes = this.#collect();
    return this.#seenBytes >= this.#markBytes(NEAR_MARK);
  }

  /** Returns whether the member rejects all writes that need memory. */
  isFull(): boolean {
    this.note();
    return this.#pressure >= 2;
  }

  /** Returns whether even responses must wait, because only the memory above the last mark is left. */
  isExhausted(): boolean {
    this.note();
    return this.#pressure === 3;
  }

  #refuse({ context }: Asking, growthBytes: number, sparedMarks: 0 | 1): EtcdError | null {
    const { limitBytes } = this;
    if (limitBytes === Number.POSITIVE_INFINITY || growthBytes === 0) return null;
    const nowMs = this.#parts.clock.monotonicMs();
    if (sparedMarks === 1) this.#responseMs = nowMs;
    this.#grownBytes += growthBytes;
    if (nowMs >= this.#nextLookMs || this.#grownBytes >= limitBytes * LOOK_GROWTH_PART) {
      this.#look(nowMs);
    }
    if (this.#pressure === 0) return null;
    this.#askers.add(context.peerAddress, growthBytes, nowMs);
    const marks = this.#pressure - sparedMarks;
    if (marks < 1 || (marks === 1 && !this.#askers.isLarge(context.peerAddress))) return null;
    this.refusedCount++;
    return sparedMarks === 0 && marks > 1 ? errMemoryFull : errMemoryLimit;
  }

  /** Notes that a write waits for memory. Nothing grows meanwhile, so nothing else would cause a collection. */
  noteWaiting(): void {
    this.#awaitedMs = this.#parts.clock.monotonicMs();
  }

  /** Counts a refusal by another part, and the bytes that it left behind as garbage. */
  noteRefusal(bytes: number): void {
    this.refusedCount++;
    this.#grownBytes += bytes;
    if (this.#grownBytes >= this.limitBytes * LOOK_GROWTH_PART) this.#lookNow();
  }

  /**
   * Notes that maintenance has released this much memory. If it is a lot, a collection returns it to the
   * system even below the marks or without a limit, because an idle runtime may keep it for a long time.
   */
  noteReleased(bytes: number): void {
    if (bytes < GARBAGE_BYTES_MAX) return;
    // Above a mark, writes are waiting for this memory.
    const delayMs = this.#pressure > 0 ? LOOK_INTERVAL_MS : RELEASE_DELAY_MS;
    this.#releaseTimer ??= this.#parts.clock.setTimer(delayMs, () => {
      this.#releaseTimer = null;
      this.#collect();
      this.#lookNow();
    });
  }

  /**
   * Notes that log entries were dropped from memory. The garbage of a bulk load is collected when it
   * ends, because the runtime would keep it until the next requests have added their own.
   */
  noteDroppedEntries(bytes: number): void {
    if (this.#bulkTimer === null) {
      // Light loads need no timer.
      if (bytes < MIB) return;
      this.#awaitEndOfBulk();
    }
    this.#bulkBytes += bytes;
  }

  #awaitEndOfBulk(): void {
    const startBytes = this.#bulkBytes;
    this.#bulkTimer = this.#parts.clock.setTimer(BULK_INTERVAL_MS, () => {
      if (this.#bulkBytes - startBytes >= BULK_INTERVAL_BYTES_MIN) {
        this.#awaitEndOfBulk();
        return;
      }
      if (this.#bulkBytes >= BULK_BYTES_MIN) this.#collect();
      this.#bulkBytes = 0;
      this.#bulkTimer = null;
    });
  }

  stop(): void {
    this.#bulkTimer?.cancel();
    this.#timer?.cancel();
    this.#releaseTimer?.cancel();
  }

  /**
   * Looks at the memory if a look is due. Called after any work, because memory also grows without
   * requests that ask.
   */
  note(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs >= this.#nextLimitMs) this.#followLimit(nowMs);
    if (this.limitBytes === Number.POSITIVE_INFINITY) return;
    const garbageBytes = (budget.total - this.#lookedUnits) * GARBAGE_BYTES_PER_UNIT;
    if (nowMs >= this.#nextLookMs || garbageBytes >= this.limitBytes * LOOK_GROWTH_PART) {
      this.#look(nowMs);
    }
  }

  /** Notes a slice of long work that has spent these units of the budget. */
  noteSlice(units: number): void {
    this.#sliceGarbageBytes += units * GARBAGE_BYTES_PER_UNIT;
    const { limitBytes } = this;
    const isDue = this.#sliceGarbageBytes >= limitBytes * SLICE_GARBAGE_PART;
    if (isDue && this.#seenBytes >= limitBytes * SLICE_START_PART) this.#collectYoung();
    else this.note();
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
    this.#lookedUnits = budget.total;
    this.#deletionBytes = this.#parts.deletionBytes?.() ?? 0;
    let bytes = memory.residentBytes();
    this.#leftBytes = Math.min(this.#leftBytes, bytes);
    if (this.#shouldCollect(bytes, nowMs)) bytes = this.#collect();
    else if (this.#hasGrown(bytes)) this.#collectYoung();
    // What came since the last collection may be garbage, which is no reason to reject requests.
    const pressure = this.#pressureOf(this.#leftBytes);
    if (this.#pressureOf(bytes) > 0 && bytes > this.#seenBytes) this.#lookSoon();
    this.#seenBytes = bytes;
    if (pressure === this.#pressure) return;
    this.#divide(pressure);
    if (pressure > 0) this.#warn(bytes, nowMs);
  }

  /**
   * The runtime lets garbage grow with the size of the key index. Well before the first mark, short
   * collections keep it from growing the process, which would need a full one that takes long.
   */
  #hasGrown(bytes: number): boolean {
    this.#youngBytes = Math.min(this.#youngBytes, bytes);
    if (bytes < this.limitBytes * YOUNG_START_PART) return false;
    if (bytes - this.#youngBytes < this.limitBytes * LOOK_GROWTH_PART) return false;
    this.#youngBytes = bytes;
    return true;
  }

  #collectYoung(): void {
    this.#sliceGarbageBytes = 0;
    this.#parts.memory.collectYoung?.();
  }

  /** Forces a collection and returns the memory that is left. */
  #collect(): number {
    const { memory, clock } = this.#parts;
    const startMs = clock.monotonicMs();
    memory.collect();
    this.#collectedMs = clock.monotonicMs();
    this.#collectionMs = this.#collectedMs - startMs;
    this.#leftBytes = memory.residentBytes();
    return this.#leftBytes;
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

  #shouldCollect(bytes: number, nowMs: number): boolean {
    const pressure = this.#pressureOf(bytes);
    if (pressure === 0) return false;
    const sinceMs = nowMs - this.#collectedMs;
    if (sinceMs >= Math.max(RECHECK_MS, this.#collectionMs * RECHECK_PAUSE)) return true;
    const isAwaited = nowMs - this.#awaitedMs < RESPONSE_RECHECK_MS;
    if (isAwaited || (this.#pressure >= 2 && nowMs - this.#responseMs < RECHECK_MS)) {
      const pauseMs = Math.max(RESPONSE_RECHECK_MS, this.#collectionMs * RESPONSE_RECHECK_PAUSE);
      if (sinceMs >= pauseMs) return true;
    }
    if (sinceMs < this.#collectionMs * COLLECTION_PAUSES[pressure]) return false;
    const grownBytes = bytes - this.#leftBytes;
    if (grownBytes >= GARBAGE_BYTES_MAX && sinceMs >= this.#collectionMs * GARBAGE_PAUSE)
      return true;
    if (grownBytes < this.limitBytes * LOOK_GROWTH_PART) return false;
    if (pressure > this.#pressureOf(this.#leftBytes)) return true;
    return pressure === 3 && grownBytes >= (this.limitBytes - this.#leftBytes) * LAST_ROOM_PART;
  }

  #pressureOf(bytes: number): Pressure {
    const { limitBytes } = this;
    if (limitBytes === Number.POSITIVE_INFINITY) return 0;
    const marginBytes = this.#marginBytes();
    const freeBytes = limitBytes - bytes;
    if (freeBytes < marginBytes * MARKS[2]) return 3;
    const reservedBytes = this.#reservedBytes(marginBytes);
    if (freeBytes - reservedBytes < marginBytes * MARKS[1]) return 2;
    return freeBytes - reservedBytes < marginBytes * MARKS[0] ? 1 : 0;
  }

  #markBytes(marginPart: number): number {
    if (this.limitBytes === Number.POSITIVE_INFINITY) return this.limitBytes;
    const marginBytes = this.#marginBytes();
    return this.limitBytes - marginBytes * marginPart - this.#reservedBytes(marginBytes);
  }

  #marginBytes(): number {
    const { limitBytes } = this;
    return Math.min(
      Math.max(MARGIN_BYTES_MIN, limitBytes * MARGIN_PART),
      (limitBytes - RUNTIME_BYTES) / 2,
    );
  }

  #reservedBytes(marginBytes: number): number {
    return Math.max(0, this.#deletionBytes - marginBytes * DELETION_PART);
  }

  #warn(bytes: number, nowMs: number): void {
    if (nowMs < this.#nextLogMs) return;
    this.#nextLogMs = nowMs + LOG_INTERVAL_MS;
    this.#parts.logger.warn(
      "memory usage is near the limit; rejecting requests that need more memory",
      {
        "resident-bytes": bytes,
        "memory-limit-bytes": this.limitBytes,
        "refused-total": this.refusedCount,
      },
    );
  }
}

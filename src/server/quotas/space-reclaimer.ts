/**
 * Implements --compact-when-full. A write that lacks room waits here while the older half of the history is compacted,
 * as often as needed. It is rejected only when no history is left. The NOSPACE alarm is then raised, and it is disarmed
 * as soon as there is room again.
 *
 * The member that lacks room proposes the compaction, because database sizes and memory limits differ between members.
 * Each decision is derived from the current state, so a lost proposal or a new leader needs no special handling.
 */
import {
  AlarmType,
  type EtcdError,
  encodeCompactionRequest,
  errMemoryFull,
  errMemoryLimit,
  errNoSpace,
  errRequestTooManyRequests,
  errStopped,
  type UnaryCall,
} from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import type { Database } from "../../database/index.ts";
import type { Background, Clock, Logger, Timer } from "../../io/index.ts";
import { CHANGE_DELETE, type Store } from "../../mvcc/index.ts";
import { MEMBER_ITSELF } from "../../state/auth/index.ts";
import type { Alarms } from "../../state/cluster/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import type { DatabaseCommitter } from "../background/database-committer.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";
import type { Reads } from "../replication/reads.ts";
import type { Proposer } from "../requests/proposer.ts";
import type { QuotaGuard } from "./quota-guard.ts";
import { WaitingWrites } from "./waiting-writes.ts";

export interface SpaceReclaimerParts {
  readonly store: Store;
  readonly database: Database;
  readonly committer: DatabaseCommitter;
  readonly compactor: { hurry(): void };
  readonly quota: QuotaGuard;
  readonly memory: MemoryGuard;
  readonly alarms: Alarms;
  readonly proposer: Proposer;
  readonly reads: Reads;
  readonly background: Background;
  readonly hub: { expirePins(): void };
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns true for another member that is connected to this one. */
  readonly isConnectedPeer: (memberId: bigint) => boolean;
  readonly isInMemory: boolean;
  readonly timeoutMs: number;
}

const CHECK_INTERVAL_MS = 10;
/** Fraction of the quota that is enough free space to disarm the alarm, however large the rejected write was. */
const DISARM_FRACTION = 0.1;
/** History that takes less than this fraction of the memory limit is not the cause of a memory shortage. */
const HISTORY_MEMORY_FRACTION = 1 / 16;
/** Time that the memory of compacted history may take to return to the system. */
const MEMORY_RELEASE_MS = 2500;
/** Size of a tombstone in the database, without its key. */
const TOMBSTONE_BYTES = 36;

export class SpaceReclaimer {
  /** Number of compactions that this member has requested since its start. */
  compactionCount = 0;
  /** Unix time of the latest of them, or 0. */
  compactedSeconds = 0;
  readonly #parts: SpaceReclaimerParts;
  readonly #waiting: WaitingWrites;
  #timer: Timer | null = null;
  #isBusy = false;
  #isStopped = false;
  /** The next compaction keeps this fraction of the history. */
  #keptFraction = 1 / 2;
  /** Free space at which the alarm is disarmed. */
  #disarmBytes = 0;
  /** Revision at which the store last had no history left. */
  #exhaustedRevision = 0;
  #memoryReleasedMs = 0;

  constructor(parts: SpaceReclaimerParts) {
    this.#parts = parts;
    this.#waiting = new WaitingWrites(parts);
  }

  start(): void {
    this.onApplied();
  }

  onApplied(): void {
    if (this.#parts.alarms.isActive(AlarmType.NOSPACE)) this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#waiting.settle(() => errStopped);
  }

  /**
   * Takes over a write that a guard has just rejected. If a compaction can make room for it, `retry` is called with a
   * copy of the request once there is room. Otherwise the call fails.
   */
  holdOrFail<Request extends object>(
    error: EtcdError,
    request: Request,
    call: UnaryCall<never>,
    retry: (request: Request, call: UnaryCall<never>) => void,
  ): void {
    const { quota } = this.#parts;
    if (this.#isStopped || !quota.compactsWhenFull() || !this.#isTemporary(error)) {
      call.fail(error);
      return;
    }
    this.#waiting.add(request, call, error === errNoSpace ? quota.rejectedBytes : 0, retry);
    this.#schedule();
  }

  #isTemporary(error: EtcdError): boolean {
    const { quota } = this.#parts;
    if (error === errNoSpace) return quota.rejectedBytes < quota.quotaBytes();
    if (error === errMemoryLimit || error === errMemoryFull) return this.#awaitsMemory();
    // `RewriteGuard` has promised the remaining space to writes that are not applied yet.
    return error === errRequestTooManyRequests;
  }

  #schedule(): void {
    if (this.#timer !== null || this.#isStopped || !this.#parts.quota.compactsWhenFull()) return;
    this.#timer = this.#parts.clock.setTimer(CHECK_INTERVAL_MS, () => {
      this.#timer = null;
      this.#check();
    });
  }

  #check(): void {
    const { store, quota, alarms, compactor, hub, reads, committer } = this.#parts;
    if (!quota.compactsWhenFull()) {
      this.#waiting.settle(() => errNoSpace);
      return;
    }
    this.#releaseWrites();
    if (this.#waiting.count > 0 || alarms.isActive(AlarmType.NOSPACE)) this.#schedule();
    if (this.#isBusy || !this.#hasWork()) return;
    if (store.isCompacting()) {
      compactor.hurry();
      if (store.isCompactionPinned()) hub.expirePins();
      return;
    }
    this.#isBusy = true;
    // A decision needs the latest state, and the size of the database is exact only after a commit.
    reads.wait((error) => {
      if (error !== null || this.#isStopped) this.#finish();
      else committer.commit(() => this.#decide());
    });
  }

  readonly #finish = (): void => {
    this.#isBusy = false;
  };

  #releaseWrites(): void {
    const { quota, alarms } = this.#parts;
    const hasAlarm = alarms.isActive(AlarmType.NOSPACE);
    const isForeignAlarm = hasAlarm && this.#ownAlarm() === undefined;
    const isBlocked = hasAlarm || this.#awaitsMemory();
    let releasedBytes = 0;
    this.#waiting.settle((costBytes) => {
      if (isForeignAlarm) return errNoSpace;
      if (isBlocked || !quota.hasRoom(releasedBytes + costBytes)) return "wait";
      releasedBytes += costBytes;
      this.#keptFraction = 1 / 2;
      return "retry";
    });
  }

  #hasWork(): boolean {
    const { store, quota } = this.#parts;
    if (this.#waiting.count > 0) return true;
    if (this.#ownAlarm() === undefined) return false;
    return store.revision() > this.#exhaustedRevision || quota.hasRoom(this.#disarmBytes);
  }

  /** Returns the owner of an alarm that this member must disarm: its own, or that of a member that is down or gone. */
  #ownAlarm(): bigint | undefined {
    const { alarms, isConnectedPeer } = this.#parts;
    // A migration from etcd raises both alarms to stop all writes.
    if (alarms.isActive(AlarmType.CORRUPT)) return undefined;
    return alarms.list(AlarmType.NOSPACE).find(({ memberId }) => !isConnectedPeer(memberId))
      ?.memberId;
  }

  #decide(): void {
    const { store, quota, clock, background } = this.#parts;
    if (this.#isStopped || !quota.compactsWhenFull() || store.isCompacting()) {
      this.#finish();
      return;
    }
    const alarm = this.#ownAlarm();
    const lacksSpace = !quota.hasRoom(
      alarm === undefined ? this.#waiting.largestCostBytes() : this.#disarmBytes,
    );
    const lacksMemory = this.#historyFillsMemory() && clock.monotonicMs() >= this.#memoryReleasedMs;
    const revision = store.revision();
    if (alarm !== undefined && !lacksSpace) {
      this.#keptFraction = 1 / 2;
      quota.disarmAlarm(alarm, this.#finish);
    } else if (!lacksSpace && !lacksMemory) this.#finish();
    else if (revision > store.compactRevision()) this.#compact(lacksSpace ? "quota" : "memory");
    else if (revision > this.#exhaustedRevision) {
      background.run(tombstoneBytes(store, revision), (bytes) => {
        quota.exemptTombstones(revision, bytes);
        this.#exhaustedRevision = revision;
        this.#finish();
      });
    } else this.#rejectWrites(alarm !== undefined);
  }

  #compact(limit: "quota" | "memory"): void {
    const { store, database, quota, proposer, clock, logger } = this.#parts;
    const revisions = store.revision() - Math.max(0, store.compactRevision());
    const keptRevisions = Math.floor(revisions * this.#keptFraction);
    const request = { revision: store.revision() - keptRevisions };
    const succeed = (): void => {
      logger.warn("compacted the oldest history to make room for writes (--compact-when-full)", {
        limit,
        "compact-revision": request.revision,
        "kept-revisions": keptRevisions,
        "in-use-bytes": database.inUseBytes(),
        "quota-bytes": quota.quotaBytes(),
      });
      this.compactionCount++;
      this.compactedSeconds = Math.floor(clock.wallMs() / 1000);
      // Every compaction reads all live data, so the steps grow while they make no room.
      this.#keptFraction /= 2;
      if (limit === "memory") this.#memoryReleasedMs = clock.monotonicMs() + MEMORY_RELEASE_MS;
      this.#finish();
    };
    proposer.proposeAs(MEMBER_ITSELF, CommandKind.compaction, encodeCompactionRequest, request, {
      succeed,
      fail: this.#finish,
    });
  }

  /** Rejects the writes that do not fit although only live data is left. */
  #rejectWrites(hasAlarm: boolean): void {
    const { quota } = this.#parts;
    if (!hasAlarm) {
      const enoughBytes = quota.quotaBytes() * DISARM_FRACTION;
      this.#disarmBytes = Math.min(this.#waiting.largestCostBytes(), enoughBytes);
      if (!quota.hasRoom(this.#disarmBytes)) quota.raiseAlarm();
    }
    this.#waiting.settle((bytes) => (hasAlarm || !quota.hasRoom(bytes) ? errNoSpace : "wait"));
    this.#keptFraction = 1 / 2;
    this.#finish();
  }

  /** Returns whether memory is short and a compaction is about to free some. */
  #awaitsMemory(): boolean {
    const { memory, clock } = this.#parts;
    const isReleasing = clock.monotonicMs() < this.#memoryReleasedMs;
    return isReleasing ? memory.isShort() : this.#historyFillsMemory();
  }

  #historyFillsMemory(): boolean {
    const { store, database, memory, isInMemory } = this.#parts;
    if (!memory.isShort()) return false;
    const storeBytes = store.indexBytes() + (isInMemory ? database.inUseBytes() : 0);
    const historyFraction = 1 - store.keyCount() / store.indexSize().revisions;
    return storeBytes * historyFraction > memory.limitBytes * HISTORY_MEMORY_FRACTION;
  }
}

/** Returns the space that the deletions of one revision take. */
function* tombstoneBytes(store: Store, revision: number): Steps<number> {
  let bytes = 0;
  let nextSub = 0;
  while (store.revision() === revision) {
    const outcome = store.readChanges(revision, nextSub, ({ type, key, sub }) => {
      if (type === CHANGE_DELETE) bytes += TOMBSTONE_BYTES + key.length;
      nextSub = sub + 1;
      return !budget.isSpent();
    });
    if (outcome !== "stopped") break;
    yield;
  }
  return bytes;
}

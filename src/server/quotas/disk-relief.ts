/**
 * Frees space on a disk that has no room left. This is the one place that revokes optional data for a disk. It gives up
 * the following, in this order and only as far as needed:
 *
 *   1 log that nobody is reading, and free pages of the database
 *   2 log and pages that are held for followers and transfers, unless the quorum needs those followers
 *   3 log that an asynchronous archive lacks, which then continues with a new base
 */
import type { HeldSpace } from "../../api/index.ts";
import type { Database, DatabaseSnapshot } from "../../database/index.ts";
import type { Clock, Logger } from "../../io/index.ts";
import type { Store } from "../../mvcc/index.ts";
import type { WriteAheadLog } from "../../wal/index.ts";
import type { LogHolder } from "../replication/log-readers.ts";
import type { FreeSpace } from "./free-space.ts";
import { DiskState } from "./peer-disks.ts";
import type { SpaceAccount } from "./space-account.ts";
import type { Volume } from "./volume.ts";

export interface DiskReliefParts {
  readonly account: SpaceAccount;
  readonly free: FreeSpace;
  readonly store: Store;
  readonly database: Database;
  readonly wal: WriteAheadLog;
  readonly logTrimmer: {
    held(): HeldSpace[];
    mustKeepLog(): boolean;
    releasableBytes(revoked: readonly LogHolder[]): number;
    release(revoked: readonly LogHolder[], done: () => void): void;
  };
  readonly committer: { commit(done: () => void): void };
  readonly compactor: { hurry(): void };
  readonly defragmenter: { run(done: () => void): void };
  readonly clock: Clock;
  readonly logger: Logger;
  readonly isLeader: () => boolean;
  /** Returns whether this member leads, and has no quorum without the followers that are catching up. */
  readonly needsLaggingPeers: () => boolean;
  /** Called when the log has been trimmed. */
  readonly onTrimmed: () => void;
}

/** Free pages that even a defragmented file has. */
const WORKING_PAGES_BYTES = 512 * 1024;
/** Time for which a leader lets writes wait, so that a burst does not cost a working archive its continuity. */
const ARCHIVE_WAIT_MS = 2000;
/** An archive that has lost its log this recently is still down, so it is not waited for again. */
const ARCHIVE_DOWN_MS = 60_000;
/** Time within which the file system is expected to have freed the removed segments. */
const FREEING_MS = 1000;

export class DiskRelief {
  readonly #parts: DiskReliefParts;
  #isTrimming = false;
  #isDefragmenting = false;
  /** Time at which the archive loses its log; Infinity while that is not needed. */
  #archiveDeadlineMs = Number.POSITIVE_INFINITY;
  #archiveRevokedMs = Number.NEGATIVE_INFINITY;
  /** Outcome of the latest trim. */
  #trimmed = { untilMs: 0, bytes: 0, hasFailed: false };
  /** Free pages that the latest defragmentation could not remove. A later compaction may change that. */
  #scattered = { bytes: 0, compactRevision: 0 };

  constructor(parts: DiskReliefParts) {
    this.#parts = parts;
  }

  /** Returns whether new entries must wait until the log has shrunk. */
  holdsEntries(): boolean {
    return this.#isTrimming || this.#archiveDeadlineMs !== Number.POSITIVE_INFINITY;
  }

  held(): HeldSpace[] {
    const { database, logTrimmer } = this.#parts;
    const holders = new Set(Array.from(database.transfers, ({ holder }) => holder));
    const pages = (["peer", "transfer", "archive"] as const).map(
      (holder): HeldSpace => ({
        kind: "pages",
        holder,
        bytes: holders.has(holder) ? database.pinnedBytes() : 0,
      }),
    );
    return [...logTrimmer.held(), ...pages];
  }

  /** Takes the next steps toward more than `neededBytes` of room, and returns the volume's `DiskState`. */
  relieve(volume: Volume, neededBytes: number): number {
    const { account, free, store, database, wal, logTrimmer, clock } = this.#parts;
    const [hasLog, hasDatabase] = [volume === free.log, volume === free.database];
    const shortfallBytes = neededBytes - volume.roomBytes;
    if (shortfallBytes < 0) {
      if (hasLog) this.#archiveDeadlineMs = Number.POSITIVE_INFINITY;
      return DiskState.hasRoom;
    }
    const freeingBytes =
      hasLog && clock.monotonicMs() < this.#trimmed.untilMs ? this.#trimmed.bytes : 0;
    const logBytes = hasLog ? logTrimmer.releasableBytes(["peer", "archive"]) : 0;
    const unreadBytes = hasLog ? logTrimmer.releasableBytes([]) : 0;
    const pageBytes = hasDatabase ? this.#freePageBytes() : 0;
    const optionalBytes = freeingBytes + logBytes + pageBytes;
    if (hasDatabase && shortfallBytes >= unreadBytes)
      this.#releasePages(pageBytes > 0 && shortfallBytes < optionalBytes);
    if (hasLog) this.#releaseLog(shortfallBytes - pageBytes);

    // The cost of the entries that are on their way to the database is only an upper bound.
    if (shortfallBytes < optionalBytes + account.inFlightBytes()) return DiskState.freeing;
    if (!hasDatabase) return DiskState.full;
    if (store.isCompacting() || database.areCommitsHeld()) return DiskState.freeing;
    const keptLogBytes = hasLog ? wal.sizeBytes - wal.latestSegmentBytes : 0;
    const heldBytes = (logTrimmer.mustKeepLog() ? keptLogBytes : 0) + database.pinnedBytes();
    const historyBytes =
      store.revision() > store.compactRevision() ? account.reclaimableBytes() : 0;
    const helps = shortfallBytes >= heldBytes && shortfallBytes < optionalBytes + historyBytes;
    return helps ? DiskState.needsCompaction : DiskState.full;
  }

  /** Returns the size of the free and the pinned pages that a defragmentation could return to the disk. */
  #freePageBytes(): number {
    const { database, store } = this.#parts;
    const { bytes, compactRevision } = this.#scattered;
    const scatteredBytes = compactRevision === store.compactRevision() ? bytes : 0;
    return Math.max(
      0,
      database.sizeBytes() - database.inUseBytes() - scatteredBytes - WORKING_PAGES_BYTES,
    );
  }

  #releasePages(shouldDefragment: boolean): void {
    const { database, store, compactor, committer } = this.#parts;
    const stepBytes = database.growthStepBytes();
    // A transfer that costs little continues, so that a full member can be backed up.
    this.#revokeTransfers(
      ({ totalBytes }) =>
        shouldDefragment ||
        Math.min(database.pinnedBytes(), database.sizeBytes() - totalBytes) > stepBytes,
    );
    if (store.isCompacting()) compactor.hurry();
    const isBlocked = store.isCompacting() || database.openReadTransactions() > 0;
    if (!shouldDefragment || isBlocked || this.#isDefragmenting) return;
    this.#isDefragmenting = true;
    // The pages that the open batch has dropped can be reused only after its commit.
    committer.commit(() => this.#defragment(false));
  }

  #defragment(isRetry: boolean): void {
    const { database, store, defragmenter } = this.#parts;
    const compactRevision = store.compactRevision();
    const inUseBytes = database.inUseBytes();
    defragmenter.run(() => {
      const neededBytes = Math.max(inUseBytes, database.inUseBytes()) + database.pinnedBytes();
      const bytes = Math.max(0, database.sizeBytes() - neededBytes);
      // The first run may have joined one that began before the pages were free.
      this.#isDefragmenting = !isRetry && bytes > WORKING_PAGES_BYTES;
      if (this.#isDefragmenting) this.#defragment(true);
      else this.#scattered = { bytes, compactRevision };
    });
  }

  #revokeTransfers(isInTheWay: (transfer: DatabaseSnapshot) => boolean): void {
    const { database, logger, needsLaggingPeers } = this.#parts;
    for (const transfer of database.transfers) {
      const { holder } = transfer;
      if (!isInTheWay(transfer) || (holder === "peer" && needsLaggingPeers())) continue;
      logger.warn("ending a transfer of the database, because the disk is almost full", {
        holder,
        "pinned-bytes": database.pinnedBytes(),
      });
      transfer.revoke("the disk is almost full");
    }
  }

  #releaseLog(shortfallBytes: number): void {
    const { wal, logTrimmer, clock, logger, onTrimmed } = this.#parts;
    if (this.#isTrimming) return;
    const revoked = this.#holdersToRevoke(shortfallBytes);
    const bytes = logTrimmer.releasableBytes(revoked);
    if (bytes === 0 || (this.#trimmed.hasFailed && clock.monotonicMs() < this.#trimmed.untilMs))
      return;
    if (revoked.length > 0) {
      logger.warn("releasing log that is still being read, because the disk is almost full", {
        holders: revoked,
        bytes,
      });
    }
    if (revoked.includes("archive")) this.#archiveRevokedMs = clock.monotonicMs();
    // A snapshot is useless without the entries that follow it.
    if (revoked.includes("peer")) this.#revokeTransfers(({ holder }) => holder === "peer");
    const { sizeBytes } = wal;
    this.#isTrimming = true;
    logTrimmer.release(revoked, () => {
      this.#isTrimming = false;
      this.#archiveDeadlineMs = Number.POSITIVE_INFINITY;
      this.#trimmed = {
        untilMs: clock.monotonicMs() + FREEING_MS,
        bytes: Math.max(0, sizeBytes - wal.sizeBytes),
        hasFailed: wal.sizeBytes === sizeBytes,
      };
      onTrimmed();
    });
  }

  /** Returns only holders without which more of the log can be released. */
  #holdersToRevoke(shortfallBytes: number): LogHolder[] {
    const { logTrimmer, clock, isLeader, needsLaggingPeers } = this.#parts;
    const bytesWithout = (holders: LogHolder[]): number => logTrimmer.releasableBytes(holders);
    const peers: LogHolder[] = needsLaggingPeers() ? [] : ["peer"];
    const all: LogHolder[] = [...peers, "archive"];
    const goalBytes = Math.min(shortfallBytes + 1, bytesWithout(all));
    const choices: LogHolder[][] = [[], peers, ["archive"]];
    const holders = choices.find((each) => bytesWithout(each) >= goalBytes) ?? all;
    const nowMs = clock.monotonicMs();
    const isDown = nowMs - this.#archiveRevokedMs < ARCHIVE_DOWN_MS;
    // A follower keeps log for the archive only in case it becomes the leader.
    const waits = holders.includes("archive") && isLeader() && !isDown;
    this.#archiveDeadlineMs = waits
      ? Math.min(this.#archiveDeadlineMs, nowMs + ARCHIVE_WAIT_MS)
      : Infinity;
    return waits && nowMs < this.#archiveDeadlineMs ? [] : holders;
  }
}

/** Values that the write-ahead log stores and returns. */
import type { Release } from "../base/releases.ts";
import type { Clock, Disk, DiskError } from "../io/index.ts";
import type { Entry, HardState } from "../raft/index.ts";

/** Identity of the member whose log this is. */
export interface WalMetadata {
  readonly memberId: bigint;
  readonly clusterId: bigint;
}

/** First content of a new log: entries from index 1 on. */
export interface WalBeginning {
  readonly entries: readonly Entry[];
  readonly hardState: HardState;
}

/** Says that a snapshot of everything up to `index` exists. */
export interface SnapshotMark {
  readonly index: number;
  readonly term: number;
}

export interface WalOptions {
  readonly disk: Disk;
  /** Directory of the segments, usually <data>/member/wal. Its parent must exist. */
  readonly directory: string;
  /** Size of the largest segment, if it is not the default. */
  readonly segmentBytes?: number;
  /** A lower limit for segments, which applies unless the disk's syncs are slow. */
  readonly fastSegmentBytes?: number;
  /** Needed for durations and the mark of a quiet log. */
  readonly clock?: Clock;
  readonly observer?: WalObserver;
  /** Maximum memory for the committed entries that opening the log loads. Without it all are loaded. */
  readonly loadedBytesMax?: number;
  /** Returns the oldest release that can apply these entries. See `WriteAheadLog.requireRelease`. */
  readonly releaseFor?: (entries: readonly Entry[]) => Release;
}

/** Describes consecutive committed entries, which `LogReader` can read. */
export interface UnloadedEntries {
  /** Last entry of each term, in order. */
  readonly termEnds: SnapshotMark[];
  /** Index of the last membership change among them, or 0. */
  membershipThrough: number;
}

/** Receives durations in seconds, for metrics. They need a clock. */
export interface WalObserver {
  written?(seconds: number, bytes: number): void;
  synced?(seconds: number): void;
  /** Duration of the change to the next segment. */
  cut?(seconds: number): void;
  /** The next segment could not be prepared. The log continues, and another attempt follows. */
  unprepared?(error: DiskError): void;
}

export interface WalStatistics {
  readonly writtenBytes: number;
  readonly entryCount: number;
  readonly batchCount: number;
  readonly syncCount: number;
  readonly cutCount: number;
  readonly markCount: number;
  readonly pendingBytes: number;
  readonly segmentCount: number;
}

/** Part of a batch that was never synced, which was wiped when the log was opened. */
export interface TornTail {
  readonly file: string;
  readonly offset: number;
  readonly bytes: number;
  readonly reason: string;
}

export interface WalRecovery {
  readonly metadata: WalMetadata;
  readonly hardState: HardState;
  /** Entry before the first one. Its term is -1 if unknown. */
  readonly previous: SnapshotMark;
  /** Committed entries after `previous` that were left on disk because of `WalOptions.loadedBytesMax`. */
  readonly unloaded: UnloadedEntries | null;
  /** Entries after `previous` and the unloaded ones, without a gap. */
  readonly entries: Entry[];
  readonly tornTail: TornTail | null;
  /** Marks found in the segments that were read, oldest first. */
  readonly snapshotMarks: SnapshotMark[];
  /** True if the log was closed. */
  readonly cleanlyClosed: boolean;
}

export const EMPTY_HARD_STATE: HardState = { term: 0, vote: 0n, commit: 0 };

export const EMPTY_BEGINNING: WalBeginning = { entries: [], hardState: EMPTY_HARD_STATE };

/** Place in the log that is torn or damaged, and the reason. */
export interface LogFinding {
  readonly file: string;
  readonly offset: number;
  readonly reason: string;
}

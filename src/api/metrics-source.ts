/**
 * Numbers of a member for metrics: samples that are taken when they are needed (MetricsSource), and
 * histograms that parts of the server fill (MemberInstruments). The metrics page gives both etcd's
 * names.
 */
import { Counter, exponentialBuckets, Gauge, Histogram, Labelled } from "../base/metrics.ts";
import { RecentMinimum } from "../base/recent-minimum.ts";

/** State of a member at one moment. Totals count since the process started. */
export interface MemberSample {
  readonly memberId: bigint;
  readonly serverVersion: string;
  /** Major and minor version, or "" while undecided. */
  readonly clusterVersion: string;
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  readonly leaderChangesTotal: number;
  readonly proposalsCommittedIndex: number;
  readonly proposalsAppliedIndex: number;
  readonly proposalsPending: number;
  readonly proposalsFailedTotal: number;
  readonly readIndexesFailedTotal: number;
  readonly slowReadIndexesTotal: number;
  readonly slowApplyTotal: number;
  /** Heartbeats that a leader sent more than an interval late. */
  readonly heartbeatSendFailuresTotal: number;
  /** Whether the member rejects linearizable requests, because it cannot keep up. */
  readonly isBehind: boolean;
  /** Whether its clients' writes have made no progress for a request timeout. */
  readonly failsWrites: boolean;
  /** Whether it trails the quorum or fails writes. The alerts and `doctor` both use this verdict. */
  readonly isImpaired: boolean;
  readonly voterCount: number;
  /** Whether either voter can continue alone; undefined unless this member is one of two voters with a witness. */
  readonly isWitnessReady: boolean | undefined;
  /** Average delay of the latest Raft ticks; undefined for a lone member. */
  readonly tickDelayMs: number | undefined;
  /** Number of received snapshots that are being installed. */
  readonly snapshotAppliesInProgress: number;
  /** Number of times that the log's disk finished no sync for an election timeout. */
  readonly diskStallsTotal: number;
  /** Age of the oldest unfinished sync of the log. */
  readonly diskStalledSeconds: number;
  readonly snapshotTransfers: readonly SnapshotTransferSample[];
  /** Free space for the database or for the log, whichever is less; undefined if it is unknown. */
  readonly diskFreeBytes: number | undefined;
  readonly diskNeededBytes: number | undefined;
  /** Description of corruption in the database file, or null. */
  readonly corruption: string | null;
  /** Members whose history differs from this member's. */
  readonly divergedIds: readonly bigint[];
  readonly databaseRepairsTotal: number;
  readonly scrub: ScrubStatistics;
  /** Infinity without a quota. */
  readonly quotaBytes: number;
  /** Estimated size of the history that --compact-when-full can remove; 0 without that setting. */
  readonly reclaimableBytes: number;
  readonly space: SpaceBreakdown;
  /** Whether the member rejects writes, because its disk is almost full. */
  readonly isDiskFull: boolean;
  /** The disk of the database, followed by that of the log if it is another one. */
  readonly disks: readonly DiskSample[];
  readonly held: readonly HeldSpace[];
  /** Unix time at which the member last requested a compaction because it was full, or 0. */
  readonly compactedWhenFullSeconds: number;
  readonly compactionsWhenFullTotal: number;
  /** Memory limit of the process; Infinity without one. */
  readonly memoryLimitBytes: number;
  /** True while all writes are rejected for lack of memory. */
  readonly isMemoryFull: boolean;
  /** Number of requests that were refused for lack of memory. */
  readonly memoryRefusalsTotal: number;
  /** Use of each prefix with a quota; limits are 0 if there is none. */
  readonly prefixQuotas: readonly {
    readonly prefix: string;
    readonly limitBytes: number;
    readonly usedBytes: number;
    readonly refusedTotal: number;
  }[];
  /** Active alarms: the member of each, and its name such as NOSPACE. */
  readonly alarms: readonly { readonly memberId: bigint; readonly type: string }[];
  /** Feature gates: etcd's name and stage (ALPHA, BETA, or "" for general use). */
  readonly features: readonly {
    readonly name: string;
    readonly stage: string;
    readonly enabled: boolean;
  }[];

  readonly databaseFileBytes: number;
  readonly databaseBytesInUse: number;
  readonly openReadTransactions: number;
  readonly walWrittenBytes: number;

  readonly rangesTotal: number;
  readonly putsTotal: number;
  readonly deletesTotal: number;
  readonly txnsTotal: number;
  readonly putBytesTotal: number;
  readonly keys: number;
  readonly currentRevision: number;
  readonly compactRevision: number;
  readonly compactedKeysTotal: number;
  /** Time when the last compaction finished, in seconds since 1970, or 0. */
  readonly lastCompactionSeconds: number;

  readonly eventsTotal: number;
  readonly pendingEvents: number;
  readonly watchers: number;
  readonly slowWatchers: number;
  readonly watchStreams: number;

  readonly authRevision: number;

  readonly leasesGrantedTotal: number;
  readonly leasesRenewedTotal: number;
  readonly leasesRevokedTotal: number;
  readonly leasesExpiredTotal: number;
}

/** Facts about the process from the operating system; undefined if unknown. */
export interface ProcessSample {
  readonly cpuSeconds: number | undefined;
  readonly residentBytes: number | undefined;
  readonly virtualBytes: number | undefined;
  readonly virtualBytesMax: number | undefined;
  readonly threads: number | undefined;
  /**
   * Bytes received in the process's network namespace. Outside of a container they include those of
   * other processes.
   */
  readonly networkReceivedBytes: number | undefined;
  readonly networkSentBytes: number | undefined;
  readonly openFiles: number | undefined;
  readonly openFilesMax: number | undefined;
  /** Start of the process in seconds since 1970. */
  readonly startSeconds: number | undefined;
  /** Runtime of the program, as in --version. */
  readonly runtime: string;
  /** Size of the living objects in the heap, and of the whole heap. */
  readonly heapUsedBytes: number;
  readonly heapTotalBytes: number;
}

/** State of another member at one moment. Totals count since the process started. */
export interface PeerSample {
  readonly memberId: bigint;
  readonly isActive: boolean;
  readonly sentBytes: number;
  readonly receivedBytes: number;
  readonly sendFailures: number;
  readonly receiveFailures: number;
  readonly disconnects: number;
  readonly snapshotsSent: number;
  readonly snapshotSendFailures: number;
  readonly snapshotsReceived: number;
  readonly snapshotReceiveFailures: number;
  readonly roundTripSeconds: Histogram;
}

/** Number of requests that a member answered, and their duration. */
export interface Load {
  readonly requestsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** 99th percentile of the log's syncs. */
  readonly diskSyncP99Ms: number;
}

/** Load of the last seconds, and that of the last minutes in equal steps, oldest first. */
export interface LoadReport extends Load {
  readonly history: {
    readonly stepSeconds: number;
    readonly requestsPerSecond: number[];
    readonly p99Ms: number[];
    readonly diskSyncP99Ms: number[];
  };
}

export interface MetricsSource {
  member(): MemberSample;
  peers(): readonly PeerSample[];
  process(): ProcessSample;
}

/** State of a cluster's archive, for the metrics. */
export interface ArchiveState {
  /** Returns the age of the oldest write that the archive lacks; null if this member does not lead. */
  lagSeconds(): number | null;
  /** Returns the result of the last restore that was tried; null if this member does not know. */
  proof(): ArchiveProof | null;
  /** Whether the leader writes another archive than this member has. */
  isApart(): boolean;
  /** Returns whether no object of the latest state is missing; null if this member does not know. */
  isRestorable(): boolean | null;
  /** Returns the time at which the archive's latest gap ends; null unless `checkGaps` has found one. */
  gapEndMs(): number | null;
  /** Lists the whole log of the archive if this member writes it, unless it has done so recently. */
  checkGaps(): Promise<void>;
  /** Asks the leader to check now whether objects of the latest state are missing. */
  requestAudit(): void;
  /** Returns whether expired objects cannot be removed; null if this member does not write the archive. */
  isRetentionStalled(): boolean | null;
  /** Returns whether the cluster writes the current timeline; null if this member does not know. */
  isCurrent(): boolean | null;
  /** Returns the timeline that the cluster writes; "" if this member does not know. */
  timeline(): string;
  /** Returns the result of the latest `checkAccess`. */
  access(): ArchiveAccess;
  /** Checks whether this member can use the archive, unless it has succeeded within `ageMsMax`. */
  checkAccess(ageMsMax: number): Promise<void>;
  /** Returns the IDs of this member's encryption keys, the latest last. */
  keyIds(): readonly string[];
}

export type ArchiveAccess =
  | "unknown"
  | "ok"
  | "empty"
  | "missing-key"
  | "missing-key-source"
  | "unreadable"
  | "unwritable"
  | "ignores-conditions"
  | "not-atomic"
  | "timeout";

/** Whether the restored data differed, the member lacked the memory or disk space for a test, or the restore failed. */
export type RestoreTestFailure = "mismatch" | "resources" | "error";

export interface ArchiveProof {
  readonly hasFailed: boolean;
  readonly failure: RestoreTestFailure | null;
  /** Time since a restored copy was equal, or since the archive began. */
  readonly ageSeconds: number;
}

/** Durations of disk work and of requests, in etcd's buckets. */
export class MemberInstruments {
  /** Null without an archive. */
  archive: ArchiveState | null = null;
  readonly walFsyncSeconds = new Histogram(exponentialBuckets(0.001, 2, 14));
  readonly recentSyncSeconds = new RecentMinimum();
  readonly walWriteSeconds = new Histogram(exponentialBuckets(0.001, 2, 14));
  readonly backendCommitSeconds = new Histogram(exponentialBuckets(0.001, 2, 14));
  /** Parts of a commit: merging small pages, assigning new pages, and writing them. */
  readonly commitRebalanceSeconds = new Histogram(exponentialBuckets(0.001, 2, 14));
  readonly commitSpillSeconds = new Histogram(exponentialBuckets(0.001, 2, 14));
  readonly commitWriteSeconds = new Histogram(exponentialBuckets(0.001, 2, 14));
  readonly backendDefragSeconds = new Histogram(exponentialBuckets(0.1, 2, 13));
  readonly backendSnapshotSeconds = new Histogram(exponentialBuckets(0.01, 2, 17));
  /** Durations for snapshots that other members send. */
  readonly snapshotSyncSeconds = new Histogram(exponentialBuckets(0.001, 2, 14));
  readonly snapshotSaveSeconds = new Histogram(exponentialBuckets(0.1, 2, 10));
  /** Duration of writing the small files that name the members at a snapshot. */
  readonly snapshotFileSeconds = new Histogram(exponentialBuckets(0.001, 2, 14));
  readonly snapshotEncodingSeconds = new Histogram(exponentialBuckets(0.001, 2, 14));
  readonly defragsInFlight = new Gauge();

  readonly hashSeconds = new Histogram(exponentialBuckets(0.01, 2, 15));
  readonly hashRevisionSeconds = new Histogram(exponentialBuckets(0.01, 2, 15));
  readonly compactionPauseMs = new Histogram(exponentialBuckets(1, 2, 13));
  /** Longest time for which a step of a compaction blocked the index. */
  readonly indexCompactionPauseMs = new Histogram(exponentialBuckets(0.5, 2, 14));
  readonly compactionMs = new Histogram(exponentialBuckets(100, 2, 14));

  /** Labels: op (name of the request in the log) and success ("true", "false"). */
  readonly applySeconds = new Labelled(() => new Histogram(exponentialBuckets(0.0001, 2, 20)));
  /** Time from a request's arrival to its answer. Labels: type (like op above) and success. */
  readonly requestSeconds = new Labelled(() => new Histogram(exponentialBuckets(0.001, 2, 14)));
  /** Label: success. */
  readonly rangeSeconds = new Labelled(() => new Histogram(exponentialBuckets(0.0001, 2, 20)));
  /**
   * Durations of handing responses to a stream of watchers: events, answers to requests, and
   * progress.
   */
  readonly watchEventsSeconds = new Histogram(exponentialBuckets(0.001, 2, 14));
  readonly watchSecondsPerEvent = new Histogram(exponentialBuckets(0.001, 2, 14));
  readonly watchControlSeconds = new Histogram(exponentialBuckets(0.001, 2, 14));
  readonly watchProgressSeconds = new Histogram(exponentialBuckets(0.001, 2, 14));
  /** Labels: type ("unary", "stream") and client_api_version. */
  readonly clientRequests = new Labelled(() => new Counter());
  readonly learnerPromotions = new Counter();
  /** Label: Reason, the text of the error. */
  readonly learnerPromotionFailures = new Labelled(() => new Counter());
  readonly leaseTtlSeconds = new Histogram(exponentialBuckets(1, 2, 24));
}

/** Progress of the background scrub of the database file. */
export interface ScrubStatistics {
  readonly verifiedPages: number;
  /** Number of pages whose checksum was added to themselves or to their parent. */
  readonly rewrittenPages: number;
  /** Number of segments of the write-ahead log in which the latest pass found corruption. */
  readonly corruptLogSegments: number;
  readonly passes: number;
  /** Unix time at which the latest pass finished; 0 before the first. */
  readonly finishedSeconds: number;
}

/** What uses a member's space. The first four add up to the database's size in use. */
export interface SpaceBreakdown {
  /** Current keys and values. */
  readonly liveBytes: number;
  /** Older versions and deletions. */
  readonly historyBytes: number;
  readonly leaseBytes: number;
  /** Idempotency records, users, roles and the unused parts of pages. */
  readonly otherBytes: number;
  /** Free pages that open snapshots keep from being reused. */
  readonly pinnedBytes: number;
  /** Files of the write-ahead log. */
  readonly logBytes: number;
}

/** A snapshot that this member is sending, or is waiting to send or to retry. */
export interface SnapshotTransferSample {
  readonly memberId: bigint;
  readonly sentBytes: number;
  /** 0 until the transfer begins. */
  readonly totalBytes: number;
  readonly seconds: number;
  /** Number of consecutive transfers to the member that have failed. */
  readonly failures: number;
}

/** A file system of a member. Figures that it does not report are undefined. */
export interface DiskSample {
  readonly name: "database" | "log";
  readonly isFull: boolean;
  /** Includes the member's own reserve. */
  readonly freeBytes: number | undefined;
  readonly capacityBytes: number | undefined;
  readonly freeInodes: number | undefined;
}

/** Space that a member keeps for somebody else. Several holders may hold the same bytes. */
export interface HeldSpace {
  readonly kind: "log" | "pages";
  readonly holder: "peer" | "transfer" | "archive" | "max-wals";
  readonly bytes: number;
}

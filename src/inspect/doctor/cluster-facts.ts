/** Facts that the checks look at. */
import type { Diagnostics, Management, PeerProblem } from "../../api/answers/index.ts";
import type { AlarmMember, Expiry, SpaceBreakdown, SpaceUse } from "../../api/index.ts";

export interface PrefixUse {
  readonly prefix: string;
  readonly limitBytes: number;
  readonly usedBytes: number;
}

/** Numbers are 0 on members that do not lead. */
export interface ArchiveReport {
  /** Age of the oldest write that the archive lacks. */
  readonly lagSeconds: number;
  /** Time since a copy restored from the archive was equal. */
  readonly proofAgeSeconds: number;
  readonly hasProofFailed: boolean;
  /** Whether the leader writes another archive than this member has. */
  readonly isApart: boolean;
  /** Whether objects are missing that a restore of the latest state needs. */
  readonly lacksObjects: boolean;
  /** Whether objects stay although they are older than the retention period. */
  readonly isRetentionStalled: boolean;
  /** Whether the cluster writes another timeline than the current one. */
  readonly isNotCurrent: boolean;
}

/** State of a member, as it tells it itself. Numbers that it does not tell are those of a healthy one. */
export interface MemberReport {
  /** Version of the member, in a form that differs between any two releases. */
  readonly version: string;
  /** 0n while it knows none. */
  readonly leader: bigint;
  /** Whether it knows a leader but cannot use it, for example because only its outgoing connections fail. */
  readonly isCutOff: boolean;
  readonly appliedIndex: number;
  readonly inUseBytes: number;
  /** Space quota; 0 for none. */
  readonly quotaBytes: number;
  /** Estimated size of the history that --compact-when-full can remove; 0 without that setting. */
  readonly reclaimableBytes: number;
  /** Absent if the member does not report it. */
  readonly space?: SpaceBreakdown | undefined;
  /** Whether it rejects writes because its disk is almost full. */
  readonly isDiskFull: boolean;
  /** Unix time at which the member last requested a compaction because it was full, or 0. */
  readonly compactedWhenFullSeconds: number;
  readonly prefixQuotas: readonly PrefixUse[];
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  /** Whether it rejects all writes because it has reached its memory limit. */
  readonly isMemoryFull: boolean;
  /** Description of corruption in its database file, with the way back; null if there is none. */
  readonly corruption: string | null;
  /** Members whose history differs from its own. */
  readonly divergedIds: readonly bigint[];
  /** Absent if the member does not report them. */
  readonly peerProblems?: readonly PeerProblem[] | undefined;
  /** Absent if the member has no disk or does not report it. */
  readonly diskFreeBytes?: number | undefined;
  /** Since when the disk of the log has finished no sync. */
  readonly stalledSeconds: number;
  /** 99th percentile of the log's sync latency, or 0 if there have been too few syncs. */
  readonly syncSeconds: number;
  /** Median round-trip time to the slowest peer. */
  readonly roundTripSeconds: number;
  readonly heartbeatMs: number;
  readonly openFiles: number;
  readonly openFilesMax: number;
  /** Events that wait for clients. */
  readonly pendingEvents: number;
  /** Whether the member runs with earlier TLS files, because it could not load the present ones. */
  readonly hasUnusableTlsFiles: boolean;
  readonly expiries: readonly Expiry[];
  /** Null without an archive. */
  readonly archive: ArchiveReport | null;
  /** Digest of the archive's address; "" without an archive; absent if the member does not report it. */
  readonly archiveDigest?: string | undefined;
  /** Absent for etcd, and for a release that does not report them. */
  readonly diagnostics?: Diagnostics | undefined;
  /** Whether it has just served a linearizable request, for which it must have applied all committed entries. */
  readonly isUpToDate?: boolean;
  /** Null without --self-managed; absent if the member does not say. */
  readonly management?: Management | null | undefined;
  /** False with --unsafe-no-fsync. */
  readonly isSynced: boolean;
  /** Difference between the member's clock and that of the caller; positive if it is ahead. */
  readonly clockAheadMs: number;
}

export interface MemberFacts {
  readonly id: bigint;
  /** "" if it was never started. */
  readonly name: string;
  readonly isLearner: boolean;
  /** First client URL; "" if the member was never started. */
  readonly endpoint: string;
  /** Null if it answers; else the reason why it does not. */
  readonly problem: string | null;
  /** Null if it does not answer, or runs a version that cannot tell. */
  readonly report: MemberReport | null;
}

/** The cluster as one endpoint reports it. */
export interface EndpointView {
  readonly endpoint: string;
  readonly clusterId: bigint;
  /** 0n while it knows none. */
  readonly leader: bigint;
  readonly memberIds: readonly bigint[];
}

export interface ClusterFacts {
  /** Views of the given endpoints and of the members that respond; absent if they were not compared. */
  readonly views?: readonly EndpointView[];
  readonly nowMs: number;
  readonly members: readonly MemberFacts[];
  /** Whether etcd runs the voters. It knows neither name nor client URL of a `cairn follow`. */
  readonly isOfEtcd: boolean;
  readonly alarms: readonly AlarmMember[];
  /** True if the cluster has shown a quorum, false if its members report no leader, else null. */
  readonly hasQuorum: boolean | null;
  /** Whether the cluster rejects key requests because of --await-restore; absent if that was not checked. */
  readonly awaitsRestore?: boolean;
  /** Members that another member cannot reach; null if the cluster does not report them. */
  readonly downIds: readonly bigint[] | null;
  /** Null if the cluster did not tell. */
  readonly isAuthEnabled: boolean | null;
  /** Whether the members that answered were asked without a client certificate. */
  readonly isAskedAnonymously: boolean;
  /** Largest prefixes by size; empty if no member reports them. */
  readonly space: readonly SpaceUse[];
}

/**
 * The commands of the replicated log, with one row for each. The table is in `base` because the write-ahead log and
 * the peer protocol depend on its releases. `state/machine` encodes and applies the commands.
 *
 * If a command contains another one, the rules for alarms, housekeeping and the export are those of the inner command,
 * except that a write with a TTL cannot be exported.
 */
export interface CommandRow {
  /** Number in the log. A new command takes the next one. */
  readonly kind: number;
  /** Name in metrics and logs, which is etcd's name if etcd has the request. */
  readonly name: string;
  /** First release that can apply the command. */
  readonly firstRelease: `${number}.${number}.${number}`;
  /** Alarms under which it is rejected when it is applied. NOSPACE still allows a transaction without puts. */
  readonly rejectedUnder: readonly ("CORRUPT" | "NOSPACE")[];
  /**
   * Who asks the memory guard: the proposer, with an estimate from server/memory/command-growth.ts, or the service,
   * if it knows the size better. A command that frees memory or replaces a value of bounded size needs no check.
   */
  readonly memoryCheck: "proposer" | "service" | "none";
  /** Whether `--max-request-bytes` applies. A low limit must not reject the commands that a member needs to run. */
  readonly hasSizeLimit: boolean;
  /** Whether it also occurs in a cluster that no client changes. */
  readonly isHousekeeping: boolean;
  /** Whether its request is a `LeaseCheckpointRequest` in which a leader may have recorded the current second. */
  readonly isTimeMark: boolean;
  /** Its field in etcd's `InternalRaftRequest`, and whether etcd checks permissions when it applies that request. */
  readonly inEtcd: { readonly field: number; readonly checksUser: boolean } | null;
  /**
   * What `util export` writes to etcd's log for an entry that is not known to be committed:
   * - `request`: the same request.
   * - `grant`: the grant of an ordinary lease.
   * - `revocation`: the revocation of the lease that it ends, or the deletion of the keys of several leases.
   * - `omitted`: an empty entry.
   * - `unsupported`: nothing, so the export fails until the member has applied the entry.
   */
  readonly exportAs: "request" | "grant" | "revocation" | "omitted" | "unsupported";
}

export const COMMAND_TABLE = {
  put: {
    kind: 1,
    name: "Put",
    firstRelease: "0.1.0",
    rejectedUnder: ["CORRUPT", "NOSPACE"],
    memoryCheck: "service",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 4, checksUser: true },
    exportAs: "request",
  },
  deleteRange: {
    kind: 2,
    name: "DeleteRange",
    firstRelease: "0.1.0",
    rejectedUnder: ["CORRUPT"],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 5, checksUser: true },
    exportAs: "request",
  },
  txn: {
    kind: 3,
    name: "Txn",
    firstRelease: "0.1.0",
    rejectedUnder: ["CORRUPT", "NOSPACE"],
    memoryCheck: "service",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 6, checksUser: true },
    exportAs: "request",
  },
  compaction: {
    kind: 4,
    name: "Compaction",
    firstRelease: "0.1.0",
    rejectedUnder: ["CORRUPT"],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: true,
    isTimeMark: false,
    inEtcd: { field: 7, checksUser: false },
    exportAs: "request",
  },
  leaseGrant: {
    kind: 5,
    name: "LeaseGrant",
    firstRelease: "0.1.0",
    rejectedUnder: ["CORRUPT", "NOSPACE"],
    memoryCheck: "service",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 8, checksUser: false },
    exportAs: "grant",
  },
  leaseRevoke: {
    kind: 6,
    name: "LeaseRevoke",
    firstRelease: "0.1.0",
    rejectedUnder: ["CORRUPT"],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 9, checksUser: true },
    exportAs: "revocation",
  },
  leaseCheckpoint: {
    kind: 7,
    name: "LeaseCheckpoint",
    firstRelease: "0.1.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: false,
    isHousekeeping: true,
    isTimeMark: true,
    inEtcd: { field: 11, checksUser: false },
    // An etcd member that makes no checkpoints would use this one forever.
    exportAs: "omitted",
  },
  alarm: {
    kind: 8,
    name: "Alarm",
    firstRelease: "0.1.0",
    rejectedUnder: [],
    memoryCheck: "proposer",
    hasSizeLimit: true,
    isHousekeeping: true,
    isTimeMark: false,
    inEtcd: { field: 10, checksUser: false },
    exportAs: "request",
  },
  clusterVersionSet: {
    kind: 9,
    name: "ClusterVersionSet",
    firstRelease: "0.1.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: false,
    isHousekeeping: true,
    isTimeMark: false,
    inEtcd: { field: 1300, checksUser: false },
    // etcd raises the version by itself, and does not start if it is higher than its own.
    exportAs: "omitted",
  },
  memberAttributesSet: {
    kind: 10,
    name: "ClusterMemberAttrSet",
    firstRelease: "0.1.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: false,
    isHousekeeping: true,
    isTimeMark: false,
    inEtcd: { field: 1301, checksUser: false },
    exportAs: "request",
  },
  authEnable: {
    kind: 11,
    name: "AuthEnable",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 1000, checksUser: true },
    exportAs: "request",
  },
  authDisable: {
    kind: 12,
    name: "AuthDisable",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 1011, checksUser: true },
    exportAs: "request",
  },
  /** Creates a token after a member has checked the password, so that all members know it. */
  authenticate: {
    kind: 13,
    name: "Authenticate",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    // Tokens expire, and a user must be able to log in to delete keys.
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: true,
    isTimeMark: false,
    inEtcd: { field: 1012, checksUser: false },
    exportAs: "request",
  },
  authUserAdd: {
    kind: 14,
    name: "AuthUserAdd",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "proposer",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 1100, checksUser: true },
    exportAs: "request",
  },
  authUserDelete: {
    kind: 15,
    name: "AuthUserDelete",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 1101, checksUser: true },
    exportAs: "request",
  },
  authUserChangePassword: {
    kind: 16,
    name: "AuthUserChangePassword",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 1103, checksUser: true },
    exportAs: "request",
  },
  authUserGrantRole: {
    kind: 17,
    name: "AuthUserGrantRole",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "proposer",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 1104, checksUser: true },
    exportAs: "request",
  },
  authUserRevokeRole: {
    kind: 18,
    name: "AuthUserRevokeRole",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 1105, checksUser: true },
    exportAs: "request",
  },
  authRoleAdd: {
    kind: 19,
    name: "AuthRoleAdd",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "proposer",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 1200, checksUser: true },
    exportAs: "request",
  },
  authRoleDelete: {
    kind: 20,
    name: "AuthRoleDelete",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 1201, checksUser: true },
    exportAs: "request",
  },
  authRoleGrantPermission: {
    kind: 21,
    name: "AuthRoleGrantPermission",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "proposer",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 1203, checksUser: true },
    exportAs: "request",
  },
  authRoleRevokePermission: {
    kind: 22,
    name: "AuthRoleRevokePermission",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 1204, checksUser: true },
    exportAs: "request",
  },
  downgradeInfoSet: {
    kind: 23,
    name: "DowngradeInfoSet",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: { field: 1302, checksUser: false },
    exportAs: "request",
  },
  settingSet: {
    kind: 24,
    name: "SettingSet",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "proposer",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: null,
    exportAs: "omitted",
  },
  prefixQuotaSet: {
    kind: 25,
    name: "PrefixQuotaSet",
    firstRelease: "0.2.0",
    rejectedUnder: [],
    memoryCheck: "proposer",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: null,
    exportAs: "omitted",
  },
  /** Like `settingSet`. Release 0.2.0 would ignore all settings if it found this one among them. */
  clusterSizeSet: {
    kind: 26,
    name: "ClusterSizeSet",
    firstRelease: "0.3.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: null,
    exportAs: "omitted",
  },
  /** Replaces the keys and leases with those of an image (restore-image.ts). */
  restore: {
    kind: 27,
    name: "Restore",
    firstRelease: "0.4.0",
    rejectedUnder: [],
    memoryCheck: "service",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: null,
    exportAs: "unsupported",
  },
  /** Raises the revision by the `revision` of a compaction request, and compacts. Only a recovery writes it. */
  raiseRevision: {
    kind: 28,
    name: "RaiseRevision",
    firstRelease: "0.4.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: null,
    exportAs: "unsupported",
  },
  /** Like `leaseGrant`, for a lease with a deadline. */
  deadlineGrant: {
    kind: 29,
    name: "LeaseGrant",
    firstRelease: "0.4.0",
    rejectedUnder: ["CORRUPT", "NOSPACE"],
    memoryCheck: "service",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: null,
    exportAs: "grant",
  },
  /** Expires the leases whose deadlines have passed, and renews others. Its request is that of `leaseCheckpoint`. */
  deadlineUpdate: {
    kind: 30,
    name: "LeaseCheckpoint",
    firstRelease: "0.4.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: false,
    isHousekeeping: true,
    isTimeMark: true,
    inEtcd: null,
    exportAs: "revocation",
  },
  /** A put, delete or transaction with an idempotency key. It is decoded as that write (command-codec.ts). */
  idempotentWrite: {
    kind: 31,
    name: "IdempotentWrite",
    firstRelease: "0.4.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: null,
    exportAs: "request",
  },
  /** A put or transaction that has a TTL, with the time from which it counts. It is decoded as that write. */
  expiringWrite: {
    kind: 32,
    name: "ExpiringWrite",
    firstRelease: "0.5.0",
    rejectedUnder: [],
    memoryCheck: "service",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: null,
    exportAs: "unsupported",
  },
  /** Like `deadlineUpdate`, but it deletes the keys in as many revisions as `revision_bytes_max` requires. */
  boundedExpiry: {
    kind: 33,
    name: "LeaseCheckpoint",
    firstRelease: "0.5.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: false,
    isHousekeeping: true,
    isTimeMark: false,
    inEtcd: null,
    exportAs: "revocation",
  },
  /** A time mark that is earlier than the previous one. Its request is that of `leaseCheckpoint`. */
  clockStep: {
    kind: 34,
    name: "ClockStep",
    firstRelease: "0.5.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: true,
    isTimeMark: true,
    inEtcd: null,
    exportAs: "omitted",
  },
  /** Like `settingSet`. Release 0.4.0 would ignore all settings if it found this one among them. */
  compactWhenFullSet: {
    kind: 35,
    name: "CompactWhenFullSet",
    firstRelease: "0.5.0",
    rejectedUnder: [],
    memoryCheck: "none",
    hasSizeLimit: true,
    isHousekeeping: false,
    isTimeMark: false,
    inEtcd: null,
    exportAs: "omitted",
  },
  /**
   * Like `expiringWrite`, but each version keeps its deadline, and a lease ends with its last key. It can also contain
   * a `deadlineGrant`, whose TTL no member adjusts, or a request of its own kind, which removes unused leases.
   */
  deadlineWrite: {
    kind: 36,
    name: "DeadlineWrite",
    firstRelease: "0.6.0",
    rejectedUnder: [],
    memoryCheck: "service",
    hasSizeLimit: false,
    isHousekeeping: true,
    isTimeMark: false,
    inEtcd: null,
    exportAs: "revocation",
  },
} as const satisfies Record<string, CommandRow>;

export type CommandTable = typeof COMMAND_TABLE;

/** All rows, in the order of their kinds. */
export const COMMAND_ROWS: readonly CommandRow[] = Object.values(COMMAND_TABLE);

/** Returns the row of a command, or undefined if only a later release knows it. */
export function commandRow(kind: number): CommandRow | undefined {
  return COMMAND_ROWS[kind - 1];
}

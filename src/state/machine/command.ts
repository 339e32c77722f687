/** Replicated command: its kind, its user for the permission check, and its request as protobuf. */
import { FIRST_RELEASE } from "../../base/releases.ts";

export const CommandKind = {
  put: 1,
  deleteRange: 2,
  txn: 3,
  compaction: 4,
  leaseGrant: 5,
  leaseRevoke: 6,
  leaseCheckpoint: 7,
  alarm: 8,
  clusterVersionSet: 9,
  memberAttributesSet: 10,
  authEnable: 11,
  authDisable: 12,
  /** Creates a token after a member has checked the password, so that all members know it. */
  authenticate: 13,
  authUserAdd: 14,
  authUserDelete: 15,
  authUserChangePassword: 16,
  authUserGrantRole: 17,
  authUserRevokeRole: 18,
  authRoleAdd: 19,
  authRoleDelete: 20,
  authRoleGrantPermission: 21,
  authRoleRevokePermission: 22,
  downgradeInfoSet: 23,
  settingSet: 24,
  prefixQuotaSet: 25,
  /** Like `settingSet`. Release 0.2.0 would ignore all settings if it found this one among them. */
  clusterSizeSet: 26,
  /** Replaces the keys and leases with those of an image (restore-image.ts). */
  restore: 27,
  /** Raises the revision by the `revision` of a compaction request, and compacts. Only a recovery writes it. */
  raiseRevision: 28,
  /** Like `leaseGrant`, for a lease with a deadline. */
  deadlineGrant: 29,
  /** Expires the leases whose deadlines have passed, and renews others. Its request is that of `leaseCheckpoint`. */
  deadlineUpdate: 30,
  /** A put, delete or transaction with an idempotency key. It is decoded as that write (command-codec.ts). */
  idempotentWrite: 31,
  /** A put or transaction that has a TTL, with the time from which it counts. It is decoded as that write. */
  expiringWrite: 32,
  /** Like `deadlineUpdate`, but it deletes the keys in as many revisions as `revision_bytes_max` requires. */
  boundedExpiry: 33,
  /** A time mark that is earlier than the previous one. Its request is that of `leaseCheckpoint`. */
  clockStep: 34,
  /** Like `settingSet`. Release 0.4.0 would ignore all settings if it found this one among them. */
  compactWhenFullSet: 35,
  /**
   * Like `expiringWrite`, but each version keeps its deadline, and a lease ends with its last key. It can also contain
   * a `deadlineGrant`, whose TTL no member adjusts, or a request of its own kind, which removes unused leases.
   */
  deadlineWrite: 36,
} as const;

/** Returns the kind of the command that changes the setting with this flag name. */
export function settingCommandKind(name: string): number {
  return name === "compact-when-full" ? CommandKind.compactWhenFullSet : CommandKind.settingSet;
}

/** Newest command that this version can apply. See base/releases.ts before you add one. */
export const NEWEST_COMMAND = Math.max(...Object.values(CommandKind));
/** Newest command that all versions in a cluster with this one can apply. */
export const NEWEST_OLD_COMMAND = FIRST_RELEASE.newestCommand;

export class Command {
  readonly kind: number;
  /** Member that proposed the command: the low 48 bits of its id. 0 for an entry of etcd's log. */
  readonly origin: number;
  /**
   * Identifies the waiting caller on that member; 0 if nobody waits. In an entry of etcd's log it
   * is the version of etcd that applied it (etcd-judge.ts), or 0 if only the cluster's version is
   * known.
   */
  readonly requestId: number;
  /** Authenticated user, or "". */
  readonly userName: string;
  /** Revision of the auth store against which the user's token was checked. */
  readonly authRevision: number;
  /** Encoded command, which ends with the request. */
  readonly bytes: Uint8Array;
  readonly requestStart: number;
  /** Identifies the user, the idempotency key and the request (idempotency-records.ts); null without a key. */
  readonly idempotency: Uint8Array | null;
  /** Wall-clock time from which the TTLs of an `expiringWrite` or a `deadlineWrite` count; otherwise 0. */
  readonly startMs: number;
  /** Whether the command came in a `deadlineWrite`. */
  readonly recordsDeadlines: boolean;

  constructor(
    kind: number,
    origin: number,
    requestId: number,
    userName: string,
    authRevision: number,
    bytes: Uint8Array,
    requestStart: number,
    idempotency: Uint8Array | null = null,
    startMs: number = 0,
    recordsDeadlines: boolean = false,
  ) {
    this.kind = kind;
    this.origin = origin;
    this.requestId = requestId;
    this.userName = userName;
    this.authRevision = authRevision;
    this.bytes = bytes;
    this.requestStart = requestStart;
    this.idempotency = idempotency;
    this.startMs = startMs;
    this.recordsDeadlines = recordsDeadlines;
  }

  get isFromEtcd(): boolean {
    return this.origin === 0;
  }

  /** Returns the encoded request as a view. Frequent commands are decoded in place instead. */
  get request(): Uint8Array {
    return this.bytes.subarray(this.requestStart);
  }
}

const NAMES: Readonly<Record<keyof typeof CommandKind, string>> = {
  put: "Put",
  deleteRange: "DeleteRange",
  txn: "Txn",
  compaction: "Compaction",
  leaseGrant: "LeaseGrant",
  leaseRevoke: "LeaseRevoke",
  leaseCheckpoint: "LeaseCheckpoint",
  alarm: "Alarm",
  clusterVersionSet: "ClusterVersionSet",
  memberAttributesSet: "ClusterMemberAttrSet",
  authEnable: "AuthEnable",
  authDisable: "AuthDisable",
  authenticate: "Authenticate",
  authUserAdd: "AuthUserAdd",
  authUserDelete: "AuthUserDelete",
  authUserChangePassword: "AuthUserChangePassword",
  authUserGrantRole: "AuthUserGrantRole",
  authUserRevokeRole: "AuthUserRevokeRole",
  authRoleAdd: "AuthRoleAdd",
  authRoleDelete: "AuthRoleDelete",
  authRoleGrantPermission: "AuthRoleGrantPermission",
  authRoleRevokePermission: "AuthRoleRevokePermission",
  downgradeInfoSet: "DowngradeInfoSet",
  settingSet: "SettingSet",
  prefixQuotaSet: "PrefixQuotaSet",
  clusterSizeSet: "ClusterSizeSet",
  restore: "Restore",
  raiseRevision: "RaiseRevision",
  deadlineGrant: "LeaseGrant",
  deadlineUpdate: "LeaseCheckpoint",
  idempotentWrite: "IdempotentWrite",
  expiringWrite: "ExpiringWrite",
  boundedExpiry: "LeaseCheckpoint",
  clockStep: "ClockStep",
  compactWhenFullSet: "CompactWhenFullSet",
  deadlineWrite: "DeadlineWrite",
};

/** Names of the requests in metrics and logs, as in etcd, by the kind of their command. */
export const COMMAND_NAMES: readonly string[] = Object.entries(CommandKind).reduce(
  (names, [name, kind]) => Object.assign(names, { [kind]: NAMES[name as keyof typeof NAMES] }),
  [""],
);

/** Paths of a member's files. */
export interface MemberPaths {
  readonly dataDirectory: string;
  /** <data>/member, with everything but a write-ahead log in a directory of its own. */
  readonly memberDirectory: string;
  readonly walDirectory: string;
  readonly snapshotDirectory: string;
  readonly databasePath: string;
}

/** Returns the paths. An empty `walDirectory` means the usual one. */
export function memberPaths(dataDirectory: string, walDirectory: string): MemberPaths {
  const memberDirectory = `${dataDirectory}/member`;
  const snapshotDirectory = `${memberDirectory}/snap`;
  return {
    dataDirectory,
    memberDirectory,
    walDirectory: walDirectory === "" ? `${memberDirectory}/wal` : walDirectory,
    snapshotDirectory,
    databasePath: `${snapshotDirectory}/db`,
  };
}

/** Returns the data directory whose database has this path, or null for any other file. */
export function dataDirectoryOf(databasePath: string): string | null {
  const match = /^(?:(.*)\/)?member\/snap\/db$/s.exec(databasePath);
  return match && (match[1] ?? ".");
}

/**
 * File in a data directory with the URL of its latest shared member. It is never emptied or removed, because tools take
 * an empty address for their default, which may be another store.
 */
export const ENDPOINT_FILE = "member/endpoint";

/** While a member runs only for `cairn ctl`, it publishes its URL with this suffix, at which nothing listens. */
export const TOOL_SUFFIX = "-for-ctl";

/** File in the member's directory with its position in a witness. */
export const WITNESS_FILE = "witness.json";

/** Record of the process that is using the data directory, relative to that directory. */
export const OWNER_FILE = "member/owner";

/** Returns the error message for a directory whose record another process renews. */
export function otherOwnerMessage(dataDirectory: string): string {
  return (
    `another member is using ${dataDirectory} through a mount that does not share ` +
    "file locks with this one, for example from a container or another machine. " +
    "Stop that member, or connect to it instead"
  );
}

/** Database of a restore command, in the data directory. It remains only if the command is killed. */
export const UNFINISHED_RESTORE = "restore.unfinished";

/**
 * Directory that marks an incomplete backup or export, in its data directory. etcd and every release of cairn test a
 * data directory by writing a file with this name, so none of them starts there.
 */
export const INCOMPLETE_COPY = ".touch";

export function incompleteCopyMessage(dataDirectory: string): string {
  return (
    `a backup or an export into ${dataDirectory} is running or was interrupted. If it was ` +
    "interrupted, remove its output and run it again"
  );
}

/** Files that a self-managed member has set aside, in the data directory. */
export const FORMER_MEMBER = "member.removed";

/** Empty file in the member's directory with which an operator requests the recovery of a quorum. */
export const RECOVERY_REQUEST = "recover-quorum";

/** Names that the member gives to that file when it begins the recovery, and when the recovery is durable. */
export const RECOVERY_ACCEPTED = "recover-quorum.accepted";
export const RECOVERY_COMPLETED = "recover-quorum.completed";

/** File with the reason for which the member has rejected the request. */
export const RECOVERY_REJECTED = "recover-quorum.rejected";
/** Accompanies a request whose operator accepts the risks of an unreachable archive. */
export const RECOVERY_WITHOUT_ARCHIVE = "recover-quorum.without-archive";

/** Prefix of the empty file that accompanies a request. Its name ends with the Unix time, in ms, when that expires. */
export const RECOVERY_EXPIRY = "recover-quorum.expires.";
/** Like `RECOVERY_REQUEST`, but the member only describes the recovery. */
export const RECOVERY_PREVIEW = "recover-quorum.preview";
/** File in which the member describes a recovery. */
export const RECOVERY_PLAN = "recover-quorum.plan";

/** Files that a member has replaced with a restore of its archive, in the data directory. */
export const REPLACED_MEMBER = "member.replaced";

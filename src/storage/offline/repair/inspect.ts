/**
 * Inspects the files of a stopped member, without changes, and reports the part to repair:
 *
 *   log        the log is damaged, missing, too short or of another history: the member's promises are lost
 *   database   the log is intact; the database is damaged, missing or older than the log's start
 *   nothing    the member can start
 */
import type { MemberPaths } from "../../../base/member-paths.ts";
import { NewerFormat } from "../../../base/newer-format.ts";
import { DatabaseImage, isCorruption } from "../../../database/index.ts";
import { attempt, type Disk, listContents } from "../../../io/index.ts";
import { isEtcdLog } from "../../../migrate/index.ts";
import { hexId } from "../../../state/cluster/index.ts";
import {
  LOCK_FILE,
  readSnapshotFiles,
  type SnapshotFileContent,
  verifyLog,
  WalDamage,
  type WalMetadata,
  type WalReport,
} from "../../../wal/index.ts";
import { ReceivedSnapshots } from "../../install/received-snapshots.ts";
import { repairPeers } from "../../install/repair-peers.ts";
import { storedMembersOf } from "../../install/snapshot-metadata.ts";
import { identityConflict } from "../../start/database-identity.ts";
import { findMissingWrites, type MissingWrites } from "../../start/lost-commit.ts";
import { refuseNewerState } from "../../start/older-and-newer.ts";
import { describeWrongLog, hasWrongLog } from "../../start/restored-database.ts";
import { StartProblem } from "../../start/start-problem.ts";
import { checkDatabase, type DatabaseState } from "../check-database.ts";
import { RepairProblem } from "./repair-problem.ts";

export type LogState =
  | { readonly kind: "missing" }
  | { readonly kind: "damaged"; readonly problem: string; readonly report: WalReport | null }
  | { readonly kind: "whole"; readonly report: WalReport };

/** Snapshot received from another member that has not replaced the database yet. */
export interface ReceivedSnapshot {
  readonly index: number;
  readonly path: string;
  readonly state: DatabaseState;
}

export interface Inspection {
  readonly database: DatabaseState;
  readonly log: LogState;
  readonly received: readonly ReceivedSnapshot[];
  readonly snapshotFiles: readonly SnapshotFileContent[];
  /**
   * Member id and cluster id, from the log or the newest snapshot file; null when neither has them.
   */
  readonly owner: WalMetadata | null;
  /** Number of members in the cluster; 0 if the files do not tell. */
  readonly memberCount: number;
  /** True if the database lacks only its last commit, which a start repeats from the log. */
  readonly recoversAtStart: boolean;
  /** What the database lacks of its log, even if nothing is damaged. */
  readonly missingWrites: MissingWrites | null;
  readonly damaged: "nothing" | "database" | "log";
  /** Reason in one line; empty when nothing is damaged. */
  readonly reason: string;
}

type Verdict = Pick<Inspection, "damaged" | "reason">;

/**
 * Inspects the files. Throws RepairProblem when there is no member, or one that needs a newer
 * program.
 */
export function inspect(disk: Disk, paths: MemberPaths): Inspection {
  try {
    refuseNewerState(disk, paths.databasePath);
    return inspectKnown(disk, paths);
  } catch (error) {
    if (!(error instanceof NewerFormat || error instanceof StartProblem)) throw error;
    throw new RepairProblem(error.message, "The files are intact. Use the newer version of cairn.");
  }
}

function inspectKnown(disk: Disk, paths: MemberPaths): Inspection {
  const database = checkDatabase(disk, paths.databasePath);
  const log = checkLog(disk, paths.walDirectory);
  if (database.kind === "missing" && log.kind === "missing") {
    throw new RepairProblem(`${paths.dataDirectory} contains no member data`);
  }
  const { snapshotDirectory } = paths;
  const received = receivedSnapshots(disk, snapshotDirectory);
  const hasFiles = disk.exists(snapshotDirectory);
  const snapshotFiles = hasFiles ? readSnapshotFiles(disk, snapshotDirectory) : [];
  const owner = ownerOf(log, snapshotFiles);
  const isComparable = database.kind === "whole" && log.kind === "whole";
  if (isComparable && hasWrongLog(disk, paths)) {
    throw new RepairProblem(describeWrongLog(paths), "Nothing is corrupt, so no repair is needed.");
  }
  const conflict = isComparable ? identityConflict(disk, paths.walDirectory, database.label) : null;
  // Either file may be the wrong one, so the log cannot be trusted.
  const verdict: Verdict =
    conflict === null ? judge(database, log, received) : { damaged: "log", reason: conflict };
  const missingWrites = verdict.damaged === "log" ? null : missingWritesOf(disk, paths);
  // A start cures a lost page, whose previous commit was verified, but a meta page only if the rest is intact.
  const recoversAtStart =
    missingWrites?.isInLog === true &&
    (missingWrites.kind === "lost-page" ||
      (missingWrites.kind === "corrupt-meta" && verdict.damaged === "nothing"));
  return {
    database,
    log,
    received,
    snapshotFiles,
    owner,
    memberCount: storedMemberCount(disk, paths.databasePath, owner) || memberCountOf(snapshotFiles),
    recoversAtStart,
    missingWrites,
    ...(recoversAtStart ? { damaged: "database", reason: missingWrites.reason } : verdict),
  };
}

function missingWritesOf(disk: Disk, paths: MemberPaths): MissingWrites | null {
  let missing: MissingWrites | null = null;
  attempt(() => {
    missing = findMissingWrites(disk, paths.databasePath, paths.walDirectory);
  });
  return missing;
}

/** Returns 0 if the list of members cannot be read. The rest of the file may be corrupt. */
function storedMemberCount(disk: Disk, path: string, owner: WalMetadata | null): number {
  const image = DatabaseImage.open(disk, path);
  if (typeof image === "string") return 0;
  try {
    const { members } = storedMembersOf(image);
    const isAlone = owner !== null && repairPeers(members, owner.memberId).length === 0;
    return isAlone ? Math.min(members.length, 1) : members.length;
  } catch (error) {
    if (!isCorruption(error)) throw error;
    return 0;
  } finally {
    image.close();
  }
}

function memberCountOf(files: readonly SnapshotFileContent[]): number {
  const snapshots = files.map(({ content }) => content).filter((each) => typeof each !== "string");
  const newest = snapshots.sort((a, b) => b.index - a.index)[0]?.configuration;
  return newest === undefined ? 0 : newest.voters.length + newest.learners.length;
}

function ownerOf(log: LogState, files: readonly SnapshotFileContent[]): WalMetadata | null {
  const told = log.kind === "missing" ? null : log.report?.metadata;
  if (told) return told;
  for (const { content } of files) if (typeof content !== "string") return content;
  return null;
}

function checkLog(disk: Disk, directory: string): LogState {
  const isThere = listContents(disk, directory).some((name) => name !== LOCK_FILE);
  if (!isThere) return { kind: "missing" };
  if (isEtcdLog(disk, directory)) {
    throw new RepairProblem(
      `${directory} contains an etcd write-ahead log; start cairn ` +
        "on this data directory once to convert it",
    );
  }
  try {
    const report = verifyLog(disk, directory);
    if (report.verdict !== "damaged") return { kind: "whole", report };
    const { file, offset, reason } = report.finding!;
    return { kind: "damaged", problem: `${file} at offset ${offset}: ${reason}`, report };
  } catch (error) {
    if (!(error instanceof WalDamage)) throw error;
    return { kind: "damaged", problem: `${error.file}: ${error.reason}`, report: null };
  }
}

function receivedSnapshots(disk: Disk, directory: string): ReceivedSnapshot[] {
  if (!disk.exists(directory)) return [];
  const files = new ReceivedSnapshots(disk, directory);
  return files.present().map((index) => {
    const path = files.pathOf(index);
    return { index, path, state: checkDatabase(disk, path) };
  });
}

function judge(
  database: DatabaseState,
  log: LogState,
  received: readonly ReceivedSnapshot[],
): Verdict {
  if (log.kind !== "whole") {
    const reason = log.kind === "missing" ? "the write-ahead log is missing" : log.problem;
    return { damaged: "log", reason };
  }
  const { report } = log;
  if (database.kind === "missing") return { damaged: "database", reason: "the file is missing" };
  if (database.kind === "damaged") return { damaged: "database", reason: database.problem };
  if (database.index > report.lastIndex) {
    const reason =
      `the database has applied entry ${database.index}, but the log ends at ` +
      `${report.lastIndex}, so the log has lost synced entries`;
    return { damaged: "log", reason };
  }
  const { memberId } = report.metadata!;
  if (database.removed.includes(memberId)) {
    throw new RepairProblem(
      `member ${hexId(memberId)} was removed from its cluster, so its data can no longer be used`,
    );
  }
  const { previous, passedDamage } = report;
  if (database.index < previous.index && adoptable(log, received) === null) {
    const gap =
      passedDamage === null
        ? `the log continues from a snapshot at entry ${previous.index}, but that snapshot is missing`
        : `the log is intact only after entry ${previous.index},`;
    const reason = `${gap} and the database ends at entry ${database.index}`;
    return { damaged: "database", reason };
  }
  return { damaged: "nothing", reason: "" };
}

/**
 * Returns the received snapshot that the log continues from, if there is one. It is the state of
 * the member, even if the database is damaged.
 */
export function adoptable(
  log: LogState,
  received: readonly ReceivedSnapshot[],
): ReceivedSnapshot | null {
  if (log.kind !== "whole") return null;
  const { previous } = log.report;
  for (const snapshot of received) {
    const { index, state } = snapshot;
    if (index !== previous.index || state.kind !== "whole") continue;
    if (state.index === previous.index && state.term === previous.term) return snapshot;
  }
  return null;
}

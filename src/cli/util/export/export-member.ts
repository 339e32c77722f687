/**
 * Writes the three files of an etcd member: a copy of the database, a log that continues from it,
 * and a snapshot file, from which versions up to 3.6 read the member list. Log entries that the
 * database lacks are included, committed or not, so exporting all members of a cluster loses
 * nothing.
 */
import { bytesToHex } from "../../../base/bytes.ts";
import { ENTRY_COMMAND } from "../../../base/entry-kind.ts";
import type { MemberPaths } from "../../../base/member-paths.ts";
import { Database, META_CONF_STATE, META_STORAGE_VERSION } from "../../../database/index.ts";
import type { Clock, Disk } from "../../../io/index.ts";
import {
  EtcdProblem,
  FIRST_LOG_FILE,
  logToEtcd,
  newSnapshotFile,
  snapshotFileName,
  withoutRefusedChanges,
} from "../../../migrate/index.ts";
import { isBareRevision, removeVersionDeadlines } from "../../../mvcc/index.ts";
import { configurationOf, correctByLog, discardLostCommitOfCopy } from "../../../server/index.ts";
import { Membership } from "../../../state/cluster/index.ts";
import {
  decodeCommand,
  ID_BYTES,
  IdempotencyRecords,
  type LogEntry,
} from "../../../state/machine/index.ts";
import { WriteAheadLog } from "../../../wal/index.ts";
import type { LogLine } from "../../output/index.ts";
import { copyBytes } from "../copy-bytes.ts";
import { loggerOf } from "../database/tool-log.ts";
import { databaseProblem } from "../repair/check-database.ts";
import { UnfinishedOutput } from "../restore/unfinished-output.ts";
import { removeCheckpoints } from "./lease-checkpoints.ts";

export interface ExportParts {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: (message: string, fields?: LogLine["fields"]) => void;
  /** Files of the stopped member, locked by the caller. */
  readonly source: MemberPaths;
  /** Paths of the new files, which must not exist. */
  readonly target: MemberPaths;
}

/**
 * Oldest etcd version that may start from the directory. Newer ones raise the version themselves.
 */
const VERSION = "3.5.0";
const PAGE_CACHE_BYTES = 64 << 20;

/** Writes the directory. Throws EtcdProblem, WalDamage, TreeDamage, DiskError. */
export function exportMember(parts: ExportParts): void {
  const { disk, target } = parts;
  const output = new UnfinishedOutput(disk);
  try {
    for (const directory of [target.snapshotDirectory, target.walDirectory]) {
      output.makeDirectory(directory);
    }
    copyDatabase(parts, output);
    const logger = loggerOf(parts.log);
    discardLostCommitOfCopy({ disk, logger }, target.databasePath, parts.source.walDirectory);
    const problem = databaseProblem(disk, target.databasePath);
    if (problem !== null) throw new EtcdProblem(`the copy of the database is corrupt: ${problem}`);
    const database = openDatabase(parts);
    try {
      writeFiles(parts, output, database);
      prepareForEtcd(database, parts.clock.wallMs());
    } finally {
      database.close();
    }
    for (const directory of [
      target.walDirectory,
      target.snapshotDirectory,
      target.memberDirectory,
      target.dataDirectory,
    ]) {
      disk.syncDirectory(directory);
    }
  } catch (error) {
    output.remove();
    throw error;
  }
}

function copyDatabase(
  { disk, clock, log, source, target }: ExportParts,
  output: UnfinishedOutput,
): void {
  const from = disk.open(source.databasePath, { readOnly: true });
  const to = output.createFile(target.databasePath);
  try {
    copyBytes({ clock, log, from, to, sizeBytes: from.sizeBytes(), onChunk: () => {} });
    to.syncNow();
  } finally {
    from.close();
    to.close();
  }
}

function openDatabase({ disk, target }: ExportParts): Database {
  return Database.open({
    file: disk.open(target.databasePath),
    pageCacheBytes: PAGE_CACHE_BYTES,
    onFailure: (error) => {
      throw error;
    },
  });
}

function prepareForEtcd(database: Database, nowMs: number): void {
  new Membership(database).setClusterVersion(VERSION);
  // Delete the stored member configuration and storage version, which are out of date.
  for (const key of [META_CONF_STATE, META_STORAGE_VERSION]) database.delete("meta", key);
  removeCheckpoints(database, nowMs);
  while (!removeVersionDeadlines(database, Number.POSITIVE_INFINITY));
  removeEarlierBareRevisions(database);
  new IdempotencyRecords(database).deleteAll();
  database.commitToBothMetasNow();
}

/**
 * Every restore leaves a row without a key. etcd takes these rows for versions of one key and hashes only the latest,
 * whereas cairn hashes all of them, so `cairn follow` would report different data.
 */
function removeEarlierBareRevisions(database: Database): void {
  const keys: Uint8Array[] = [];
  for (const rows = database.scanRows(0); rows.next(); ) {
    if (isBareRevision(rows.value())) keys.push(Uint8Array.from(rows.key()));
  }
  for (const key of keys.slice(0, -1)) database.delete("key", key);
}

function writeFiles(
  { disk, source, target, log }: ExportParts,
  output: UnfinishedOutput,
  database: Database,
): void {
  const [index, term] = [database.appliedIndex(), database.appliedTerm()];
  if (index === 0) throw new EtcdProblem("the member has no data yet");
  const opened = WriteAheadLog.open({ disk, directory: source.walDirectory }, index);
  opened.log.close();
  const { metadata, hardState, entries } = opened.recovered;
  const membership = new Membership(database);
  // etcd keeps the member list that it reads here, so it must be up to date.
  const { snapshotDirectory, walDirectory } = source;
  const places = { disk, snapshotDirectory, walDirectory };
  correctByLog({ ...places, logger: loggerOf(log), metadata, membership, appliedIndex: index });
  const members = membership.members();
  const snapshot = { index, term, configuration: configurationOf(members) };
  const commit = Math.max(hardState.commit, index);
  const removedIds = membership.removedIds();
  const unapplied = withoutRefusedChanges(
    entries.filter((entry) => entry.index > index),
    { members, removedIds },
  );
  checkNoRepeats(unapplied, new IdempotencyRecords(database));
  const content = { metadata, snapshot, entries: unapplied, hardState: { ...hardState, commit } };
  write(output, `${target.walDirectory}/${FIRST_LOG_FILE}`, logToEtcd(content));
  const file = newSnapshotFile(snapshot, members, removedIds, VERSION);
  write(output, `${target.snapshotDirectory}/${snapshotFileName(term, index)}`, [file]);
  log("exported member", [
    ["data-dir", target.dataDirectory],
    ["applied-index", index],
    ["entries-after-it", unapplied.length],
  ]);
}

/** etcd knows no idempotency keys, so it would apply a repeated write again. */
function checkNoRepeats(entries: readonly LogEntry[], records: IdempotencyRecords): void {
  const seen = new Set<string>();
  for (const { index, kind, data } of entries) {
    const hashes = kind === ENTRY_COMMAND ? decodeCommand(data)?.idempotency : null;
    if (!hashes) continue;
    const id = bytesToHex(hashes.subarray(0, ID_BYTES));
    if (seen.has(id) || records.find(hashes) !== null) {
      throw new EtcdProblem(
        `entry ${index} repeats a write with an idempotency key, which etcd would apply twice; ` +
          "start the member, let it apply its log, and stop it before you export it",
      );
    }
    seen.add(id);
  }
}

function write(output: UnfinishedOutput, path: string, pieces: Iterable<Uint8Array>): void {
  const file = output.createFile(path);
  try {
    let position = 0;
    for (const piece of pieces) {
      file.writeAt(piece, 0, piece.length, position);
      position += piece.length;
    }
    file.syncNow();
  } finally {
    file.close();
  }
}

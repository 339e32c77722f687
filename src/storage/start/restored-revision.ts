/**
 * Records beside the log at which revision a snapshot was restored. A restored cluster has the ids,
 * indexes and terms of a new one with the same flags, so nothing else in the log tells its database
 * from an empty one that such a cluster has left behind.
 */
import { type Database, DatabaseDamage, latestRevision } from "../../database/index.ts";
import type { Disk } from "../../io/index.ts";

/** The file is empty, and its name ends with the revision. */
const PREFIX = "restored.";
const PLANNED_RAISE = /^raise\.(\d+)-(\d+)$/;

/** The revision at which several members were restored, and the one to which their first leader raises it. */
export interface PlannedRaise {
  readonly from: number;
  readonly to: number;
}

export function recordRestoredRevision(disk: Disk, walDirectory: string, revision: number): void {
  disk.open(`${walDirectory}/${PREFIX}${revision}`, { create: true }).close();
  disk.syncDirectory(walDirectory);
}

export function recordPlannedRaise(
  disk: Disk,
  walDirectory: string,
  { from, to }: PlannedRaise,
): void {
  disk.open(`${walDirectory}/raise.${from}-${to}`, { create: true }).close();
  disk.syncDirectory(walDirectory);
}

export function readPlannedRaise(disk: Disk, walDirectory: string): PlannedRaise | null {
  for (const name of disk.list(walDirectory)) {
    const match = PLANNED_RAISE.exec(name);
    if (match !== null) return { from: Number(match[1]), to: Number(match[2]) };
  }
  return null;
}

/** Returns whether an offline restore has created this log. */
export function wasRestored(disk: Disk, walDirectory: string): boolean {
  return disk.list(walDirectory).some((name) => name.startsWith(PREFIX));
}

/** Throws DatabaseDamage if the database is older than the snapshot that the log continues. */
export function checkRestoredRevision(disk: Disk, walDirectory: string, database: Database): void {
  const name = disk.list(walDirectory).find((each) => each.startsWith(PREFIX));
  if (name === undefined) return;
  const restored = Number(name.slice(PREFIX.length));
  const revision = latestRevision(database);
  if (revision < restored) {
    const reason = `the database is at revision ${revision}, but the member was restored at revision ${restored}`;
    throw new DatabaseDamage(database.path, reason);
  }
}

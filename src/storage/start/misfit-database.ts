/**
 * Recognizes a database that does not fit an intact log. Votes and acknowledged entries are then
 * still known, so the member may replace the database like a corrupt one (DatabaseDamage).
 */

import { type Database, DatabaseDamage } from "../../database/index.ts";
import type { Disk } from "../../io/index.ts";
import { hexId, Membership } from "../../state/cluster/index.ts";
import { describeLogDamage, newestSnapshotFile, verifyLog } from "../../wal/index.ts";
import { labelOwner } from "./database-identity.ts";
import { DamagedFiles } from "./start-problem.ts";

export interface MisfitPlaces {
  readonly walDirectory: string;
  readonly snapshotDirectory: string;
}

/** Throws if the log is intact only from a point after the end of the database. Reads the whole log. */
export function rejectOutdatedDatabase(disk: Disk, places: MisfitPlaces, database: Database): void {
  const { verdict, previous, metadata, passedDamage } = verifyLog(disk, places.walDirectory);
  const appliedIndex = database.appliedIndex();
  if (verdict === "damaged" || metadata === null || previous.index <= appliedIndex) return;
  const gap =
    passedDamage === null
      ? `write-ahead log begins after entry ${previous.index}: the database is an ` +
        "older copy, or the first segments of the log are missing"
      : describeLogDamage(passedDamage);
  const reason = `the database ends at entry ${appliedIndex}, but the ${gap}`;
  const damage = new DatabaseDamage(database.path, reason);
  // A repair contacts the members in this database, so they must still be this member's peers. They
  // are not if it comes from another cluster, or from before --force-new-cluster.
  const stored = new Membership(database).members();
  const { snapshot } = newestSnapshotFile(
    disk,
    places.snapshotDirectory,
    ({ memberId }) => memberId === metadata.memberId,
  );
  const { voters = [], learners = [] } = snapshot?.configuration ?? {};
  const isCurrentPeer = (id: bigint): boolean =>
    id !== metadata.memberId && (snapshot === null || voters.includes(id) || learners.includes(id));
  const canRepair =
    stored.length === 0 ||
    (stored.some(({ id }) => id === metadata.memberId) &&
      (stored.length === 1 || stored.some(({ id }) => isCurrentPeer(id))));
  throw canRepair ? damage : new DamagedFiles(damage.message);
}

/**
 * Returns the error for a database that is ahead of the log or contradicts it, or null if the log
 * may be at fault. The database is at fault if a peer wrote it and the log is that of member `name`.
 */
export function peerDatabaseError(
  database: Database,
  memberId: bigint,
  name: string,
): DatabaseDamage | null {
  const label = database.label();
  if (label === null || labelOwner(label) === memberId) return null;
  if (new Membership(database).member(memberId)?.name !== name) return null;
  const reason =
    `the database was written by member ${hexId(labelOwner(label))} ` +
    `and has applied entry ${database.appliedIndex()} of term ` +
    `${database.appliedTerm()}, but this member's write-ahead log lacks that entry`;
  return new DatabaseDamage(database.path, reason);
}

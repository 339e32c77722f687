/**
 * Refuses data of an etcd that cannot be converted, before anything is changed. The data must pass
 * the checks for cairn's own data, and must not use features that cairn lacks.
 */
import { printedCommand, UNKNOWN_ENDPOINTS } from "../../base/printed-command.ts";
import { ETCD_VERSION } from "../../base/version.ts";
import type { Disk } from "../../io/index.ts";
import { type EtcdLog, EtcdProblem, oldDataIn, readSnapshotFile } from "../../migrate/index.ts";
import type { EtcdState } from "./etcd-state.ts";
import { versionProblem } from "./existing-cluster.ts";

/** Checks the data. Throws EtcdProblem, StartProblem, DiskError. */
export function checkTakeover(
  disk: Disk,
  log: EtcdLog,
  { index, term, clusterVersion, isDowngrading }: EtcdState,
  snapshotDirectory: string,
): void {
  const { snapshot, lastIndex, hardState } = log;
  // Keys of etcd's v2 API are in snapshot files and in the log, never in the database.
  const key = oldDataIn(readSnapshotFile(disk, snapshotDirectory, snapshot)?.store ?? "");
  if (key !== null) {
    throw new EtcdProblem(
      `its latest snapshot file contains the v2 key ${key}, and cairn does not support etcd's v2 API`,
    );
  }
  const needed = Math.max(index, hardState.commit);
  if (lastIndex < needed) {
    throw new EtcdProblem(
      `entry ${needed} was committed, but the log ends at ${lastIndex}: synced entries are missing`,
    );
  }
  if (index > 0 && term === 0) {
    throw new EtcdProblem(
      "the database was written by etcd 3.4; start etcd 3.5 on it once to upgrade it",
    );
  }
  const logged = log.termOf(index);
  if (logged > 0 && logged !== term) {
    throw new EtcdProblem(
      `entry ${index} has term ${term} in the database but term ${logged} in the log`,
    );
  }
  if (isDowngrading) {
    const cancel = printedCommand("etcdctl downgrade cancel", UNKNOWN_ENDPOINTS);
    throw new EtcdProblem(`a downgrade is in progress; cancel it with \`${cancel}\``);
  }
  const problem = versionProblem(clusterVersion, ETCD_VERSION);
  if (problem !== null) throw problem;
}

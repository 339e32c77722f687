/**
 * Protects data from programs that do not understand it. This program refuses data of a newer one,
 * and marks its own data so that an older program refuses it too.
 */

import { utf8Text } from "../../base/bytes.ts";
import { ENTRY_COMMAND } from "../../base/entry-kind.ts";
import { NewerFormat } from "../../base/newer-format.ts";
import { FIRST_RELEASE, OWN_RELEASE, type Release, releaseWith } from "../../base/releases.ts";
import { ETCD_VERSION } from "../../base/version.ts";
import { DatabaseImage } from "../../database/index.ts";
import type { Disk, DiskError } from "../../io/index.ts";
import type { Entry } from "../../raft/index.ts";
import { neededRelease } from "../../state/cluster/index.ts";
import { kindOf } from "../../state/machine/index.ts";
import { refuseFirstRelease } from "../../wal/index.ts";
import { versionProblem } from "./existing-cluster.ts";

/**
 * Refuses a database that a newer program has written. Changes nothing. A damaged database is
 * accepted here, because opening it reports the damage. Throws NewerFormat and StartProblem.
 */
export function refuseNewerState(disk: Disk, databasePath: string): void {
  const image = DatabaseImage.open(disk, databasePath);
  if (typeof image === "string") return;
  try {
    const { newestCommand, version } = neededRelease(image);
    if (newestCommand > OWN_RELEASE.newestCommand) throw new NewerFormat(databasePath, version);
    const problem = versionProblem(clusterVersionOf(image), ETCD_VERSION);
    if (problem !== null) throw problem;
  } finally {
    image.close();
  }
}

function clusterVersionOf(image: DatabaseImage): string {
  let version = "";
  image.forEach("cluster", (key, value) => {
    if (utf8Text(key) === "clusterVersion") version = utf8Text(value);
  });
  return version;
}

/** Returns the oldest release that can apply these entries. */
export function releaseFor(entries: readonly Entry[]): Release {
  let newest = 0;
  for (let i = 0; i < entries.length; i++) {
    const { kind, data } = entries[i]!;
    if (kind === ENTRY_COMMAND) newest = Math.max(newest, kindOf(data));
  }
  return newest <= FIRST_RELEASE.newestCommand ? FIRST_RELEASE : releaseWith(newest);
}

/**
 * Makes the first release refuse this data. Called before a state is stored that it would misread
 * as its own. Throws DiskError.
 */
export function keepOutFirstRelease(
  disk: Disk,
  walDirectory: string,
  needed: Release,
  onSynced?: (error: DiskError | null) => void,
): void {
  if (needed.newestCommand <= FIRST_RELEASE.newestCommand) return;
  refuseFirstRelease(disk, walDirectory, `needs-cairn-${needed.version}`, onSynced);
}

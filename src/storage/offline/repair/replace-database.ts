/**
 * Replaces a damaged database by the database of another member. The log is intact, so no promise
 * of this member is lost. storage/start/install-database.ts decides how the two fit together.
 *
 * An interrupted run can be repeated: the member does not start until the new file is in place, and
 * the damaged file is kept beside it.
 */

import { runSteps } from "../../../base/budget.ts";
import type { MemberPaths } from "../../../base/member-paths.ts";
import type { CommandTarget } from "../../../base/printed-command.ts";
import type { Clock, Disk } from "../../../io/index.ts";
import { hexId } from "../../../state/cluster/index.ts";
import { type Mismatch, unusable } from "../../install/compare-history.ts";
import { DivergenceRecords } from "../../install/divergence-records.ts";
import { ReceivedSnapshots } from "../../install/received-snapshots.ts";
import { removeStaged, StagedFile } from "../../install/staged-file.ts";
import { switchDatabase } from "../../install/switch-database.ts";
import { verifyDatabase } from "../../install/verify-database.ts";
import { fetchedPath, installDatabase } from "../../start/install-database.ts";
import { adoptable, type Inspection } from "./inspect.ts";
import type { PeerStatus, RepairPeers } from "./peers.ts";
import { RepairProblem } from "./repair-problem.ts";
import { survey, trustworthy } from "./survey.ts";

export const DISCARD_HISTORY_ADVICE =
  "to discard it, add --replace=member and list only the members to keep in --endpoints";

export interface RepairParts {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly paths: MemberPaths;
  readonly peers: RepairPeers;
  /** Selects the cluster of `peers` in a printed command. */
  readonly target: CommandTarget;
  readonly say: (line: string) => void;
  /** Segment size of the log; only tests change it. */
  readonly walSegmentBytes?: number;
}

/**
 * Replaces the database. Requires an inspection that found the log intact. Throws RepairProblem,
 * DiskError.
 */
export async function replaceDatabase(parts: RepairParts, inspection: Inspection): Promise<void> {
  const { disk, paths, say } = parts;
  const { log, received } = inspection;
  if (log.kind !== "whole") throw new RepairProblem("the write-ahead log is not intact");
  const local = adoptable(log, received);
  if (local !== null) {
    say(`using the snapshot ${local.path} as the database, because the log continues from it`);
    switchDatabase(disk, local.path, paths.databasePath, { releaseOld: () => setAside(parts) });
  } else await installFromPeers(parts, trustworthy(await survey(parts.peers, log.report.metadata)));
  const files = new ReceivedSnapshots(disk, paths.snapshotDirectory);
  for (const index of files.present()) files.discard(index);
}

async function installFromPeers(parts: RepairParts, peers: readonly PeerStatus[]): Promise<void> {
  const lines = ["no database could be fetched:"];
  let hasDiverged = false;
  for (const peer of peers) {
    const mismatch = await installFrom(parts, peer);
    if (mismatch === null) return;
    hasDiverged ||= mismatch.kind === "diverged";
    lines.push(`  ${peer.endpoint}: ${mismatch.reason}`);
  }
  if (hasDiverged)
    lines.push(
      `This member's history may have writes that the others lack; ${DISCARD_HISTORY_ADVICE}`,
    );
  throw new RepairProblem(lines.join("\n"));
}

/** Returns null once the peer's database is installed. Otherwise, nothing has changed. */
async function installFrom(
  parts: RepairParts,
  { endpoint, memberId }: PeerStatus,
): Promise<Mismatch | null> {
  const { disk, paths, peers, say } = parts;
  const reason = new DivergenceRecords(disk, paths.dataDirectory).repairObstacle(memberId);
  if (reason !== null) return { kind: "diverged", reason };
  const path = fetchedPath(paths);
  let file: StagedFile | undefined;
  try {
    await peers.fetchDatabase(endpoint, (sizeBytes) => {
      file = new StagedFile(parts, path, sizeBytes);
      return file;
    });
    await file!.finished();
    const fetched = runSteps(verifyDatabase(disk, path));
    if (typeof fetched === "string") return unusable(fetched);
    say(
      `fetched the database of member ${hexId(memberId)} from ${endpoint}: entry ${fetched.index} of term ` +
        `${fetched.term}, revision ${fetched.revision}`,
    );
    const result = await installDatabase(disk, paths, fetched, () => setAside(parts));
    if (result === "ahead") {
      say(
        `the fetched database is ahead of the log, so the log now continues from entry ${fetched.index}`,
      );
    }
    return typeof result === "string" ? null : result;
  } catch (error) {
    if (!(error instanceof RepairProblem)) throw error;
    return unusable(error.message);
  } finally {
    file?.close();
    removeStaged(disk, path);
  }
}

function setAside({ disk, clock, paths: { databasePath }, say }: RepairParts): void {
  if (!disk.exists(databasePath)) return;
  const aside = `${databasePath}.damaged-${timeText(clock)}`;
  disk.rename(databasePath, aside);
  say(`kept the previous database as ${aside}`);
}

/** Formats the time like 20261121T021530Z. */
export function timeText(clock: Clock): string {
  return new Date(clock.wallMs()).toISOString().replace(/[-:]|\.\d+/g, "");
}

/**
 * Tells the recorder of all writes in the archive of a synced member. Some of them no member lived to apply, and the
 * next one found them in the database that it restored. The others must be the same as on the members.
 */

import { type ArchiveFiles, restoreDatabase, surveyTimeline } from "../../../src/archive/index.ts";
import { logAfter } from "../../../src/archive/timeline/log-files.ts";
import { openTestDatabase } from "../../../src/database/testing/open-test-database.ts";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import { openReplicatedState } from "../../../src/state/machine/index.ts";
import { settled } from "../world/settled.ts";
import type { MemberOracles } from "./member-oracles.ts";
import type { Recorder } from "./recorder.ts";

export function replayArchive(
  files: ArchiveFiles,
  recorder: Recorder,
  oracles: MemberOracles,
): void {
  const [timeline, ...others] = settled(files.timelines());
  const disk = new FaultDisk();
  const isOld = recorder.baseRevision > 1;
  const replay = timeline === undefined ? null : beginReplay(files, timeline, isOld ? disk : null);
  if (replay === null || others.length > 0) {
    recorder.report({ rule: "archive-gap", message: "the history of a synced member has a gap" });
    return;
  }
  const state = openReplicatedState(openTestDatabase(disk), {
    leases: { ttlSecondsMin: replay.leaseTtlSecondsMin },
    previousEtcdVersion: replay.previousEtcdVersion,
    store: { onChanges: (batch) => recorder.applied("the archive", batch) },
  });
  oracles.watchReplay(state);
  const baseIndex = state.stateMachine.appliedIndex();
  const log = logAfter(settled(files.listing(timeline!)), 0);
  if (log.gap !== null) throw log.gap;
  for (const file of log.files) {
    for (const { entries, takeover, number } of settled(files.log(file))) {
      if (takeover !== null && takeover.revisionBump > 0) {
        const message = `object ${number} skips revisions, although nothing was lost`;
        recorder.report({ rule: "archive-skip", message });
        return;
      }
      for (const entry of entries) {
        if (entry.index > baseIndex) state.stateMachine.applyNow(entry);
      }
    }
  }
}

/** The log of an old cluster does not begin with the first entry, so its first base is restored to `disk`. */
function beginReplay(files: ArchiveFiles, timeline: string, disk: FaultDisk | null) {
  if (disk === null) return settled(files.timeline(timeline)).replay;
  const { moments } = settled(surveyTimeline(files, timeline));
  if (moments === null) return null;
  const moment = { kind: "entry", index: moments.oldest.index } as const;
  const options = { disk, path: "db", moment, timeline, onProgress: () => {} };
  return settled(restoreDatabase(files, options)).replay;
}

/**
 * Tells the recorder of all writes in the archive of a synced member. Some of them no member lived to apply, and the
 * next one found them in the database that it restored. The others must be the same as on the members.
 */

import type { ArchiveFiles } from "../../src/archive/index.ts";
import { logAfter } from "../../src/archive/timeline/log-files.ts";
import { openTestDatabase } from "../../src/database/testing/open-test-database.ts";
import { openReplicatedState } from "../../src/state/machine/index.ts";
import type { MemberOracles } from "./member-oracles.ts";
import type { Recorder } from "./recorder.ts";
import { settled } from "./settled.ts";

export function replayArchive(
  files: ArchiveFiles,
  recorder: Recorder,
  oracles: MemberOracles,
): void {
  const [timeline, ...others] = settled(files.timelines());
  const replay = timeline === undefined ? null : settled(files.timeline(timeline)).replay;
  if (replay === null || others.length > 0) {
    recorder.report({ rule: "archive-gap", message: "the history of a synced member has a gap" });
    return;
  }
  const state = openReplicatedState(openTestDatabase(), {
    leases: { ttlSecondsMin: replay.leaseTtlSecondsMin },
    previousEtcdVersion: replay.previousEtcdVersion,
    store: { onChanges: (batch) => recorder.applied("the archive", batch) },
  });
  oracles.watchReplay(state);
  const log = logAfter(settled(files.listing(timeline!)), 0);
  if (log.gap !== null) throw log.gap;
  for (const file of log.files) {
    for (const { entries, takeover, number } of settled(files.log(file))) {
      if (takeover !== null && takeover.revisionBump > 0) {
        const message = `object ${number} skips revisions, although nothing was lost`;
        recorder.report({ rule: "archive-skip", message });
        return;
      }
      for (const entry of entries) state.stateMachine.applyNow(entry);
    }
  }
}

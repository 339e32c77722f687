/** Ends a run of a single member by scaling it to zero for longer than its retention. */
import { readSwitches } from "../../../src/archive/catalog/current-timeline.ts";
import type { ArchiveFiles } from "../../../src/archive/index.ts";
import { wholeBase } from "../../../src/archive/timeline/find-moment.ts";
import { logAfter } from "../../../src/archive/timeline/log-files.ts";
import type { Fleet } from "./fleet.ts";
import type { Instance } from "./instance.ts";
import { TAKEOVER_MS_MAX } from "./progress-checks.ts";
import { isAmbiguous } from "./rejections.ts";
import { HOUR_MS, type Stage } from "./stage.ts";

/** Maximum number of log files that a start after a clean stop has to read. */
const LOG_FILES_MAX = 10;
/** Time for the first audit and the retention, which is much shorter than the lease. */
const SETTLE_MS = 10_000;
const LEASE_SECONDS = 60;

/** All instances have stopped cleanly, and no fault is active. */
export async function checkLongStop(
  stage: Stage,
  fleet: Fleet,
  files: ArchiveFiles,
  last: Instance,
): Promise<void> {
  const { retentionMs } = fleet.deployment;
  const switches = await readSwitches(files);
  const current = switches[0]?.timeline;
  if (current === undefined) return;
  await checkLogFiles(stage, files, current);
  if (switches.length === 1 && stage.world.random("long stop").chance(0.8)) return;

  stage.announce("long stop");
  const before = fleet.restart(last);
  if (!(await awaitStart(stage, before))) return;
  const lease = await fleet.clients.grant(before, LEASE_SECONDS);
  if (lease === null || (await before.stop(true)) !== "stopped") {
    return stage.report("stop-failed", `${before.name} cannot be scaled to zero`);
  }
  await stage.sleep(retentionMs + HOUR_MS);
  const after = stage.world.random("long stop").chance(0.5)
    ? fleet.restart(before)
    : fleet.start(null);
  if (!(await awaitStart(stage, after))) return;
  await stage.sleep(SETTLE_MS);
  if (after.member!.state.lessor.has(lease)) {
    stage.report("lease-late", `lease ${lease} outlives a stop of more than an hour`);
  }
  for (const { timeline } of retentionMs > 0 ? switches : []) {
    if (timeline === current || (await files.listing(timeline)).parts.length === 0) continue;
    stage.report("not-pruned", `the replaced timeline ${timeline} outlives the retention`);
  }
  after.kill();
}

async function checkLogFiles(stage: Stage, files: ArchiveFiles, timeline: string): Promise<void> {
  const listing = await files.listing(timeline);
  const base = await wholeBase(files, timeline, listing.bases.toReversed());
  const count = logAfter(listing, base?.logNumber ?? 0).files.length;
  if (count > LOG_FILES_MAX) stage.report("slow-start", `a start would read ${count} log files`);
}

async function awaitStart(stage: Stage, instance: Instance): Promise<boolean> {
  const isReady = (await stage.within(TAKEOVER_MS_MAX, instance.ready)) === true;
  if (!isReady && !isAmbiguous(instance.reason)) {
    stage.report("start-failed", `${instance.name} does not serve after a clean stop`);
  }
  return isReady;
}

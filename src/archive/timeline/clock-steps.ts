/**
 * Keeps time in order along a timeline although clocks go wrong. A writer whose clock is behind the
 * log records that step. One of the two clocks was wrong, so readers ignore the timestamps of the
 * side that was, or of both sides if they cannot tell. The remaining timestamps never decrease.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import type { Mark } from "../format/log-object.ts";
import { clockStepName, clockStepsPrefix } from "../format/names.ts";

/** Precision of a restore to a point in time. Smaller steps of the clock are smoothed over. */
export const TIME_PRECISION_MS = 1000;
/** Difference between two clocks from which one of them counts as wrong. */
export const CLOCK_SKEW_MS_MAX = 300_000;

/** Returns whether a timestamp at this index of the log comes from a clock that was right. */
export type TimeFilter = (mark: Pick<Mark, "index" | "wallMs">) => boolean;

/** Records that the clock went back before the entry with this index. */
export async function recordClockStep(
  archive: ArchiveFiles,
  timeline: string,
  index: number,
  fromMs: number,
  toMs: number,
): Promise<void> {
  await archive.store.create(clockStepName(timeline, index, fromMs, toMs), EMPTY_BYTES);
}

/** `begunMs` is the time at which the timeline began; 0 if that is unknown. */
export async function readTimeFilter(
  archive: ArchiveFiles,
  timeline: string,
  begunMs: number,
): Promise<TimeFilter> {
  const prefix = clockStepsPrefix(timeline);
  const objects = await archive.list(prefix);
  const futureMs = archive.clock.wallMs() + CLOCK_SKEW_MS_MAX;
  const steps = objects.map(({ name, modifiedMs }) => {
    const [index = 0, fromMs = 0, toMs = 0] = name.slice(prefix.length).split("-").map(Number);
    const wasAhead = fromMs > futureMs || fromMs > modifiedMs + CLOCK_SKEW_MS_MAX;
    const isBehindStore = modifiedMs > toMs + CLOCK_SKEW_MS_MAX;
    // A store on the same machine shares the wrong clock, but no right one is before the timeline.
    // If both sides of the step are before it, the timeline itself began under a wrong clock.
    const earliestMs = begunMs - CLOCK_SKEW_MS_MAX;
    const isBeforeStart = toMs < earliestMs && fromMs >= earliestMs && fromMs <= futureMs;
    const isConfirmed = fromMs > futureMs && !isBehindStore;
    const wentBehind = (isBehindStore && !wasAhead) || isBeforeStart;
    // The earlier clock may have been ahead as well. No right timestamp is later than the step itself.
    const stepMs = isBehindStore ? modifiedMs + TIME_PRECISION_MS : fromMs;
    // Likewise, the later clock may be behind although the earlier one was ahead.
    const trustedFromMs = isConfirmed ? Math.min(fromMs, modifiedMs - TIME_PRECISION_MS) : fromMs;
    return { index, trustedUntilMs: wentBehind ? stepMs : toMs, trustedFromMs };
  });
  return ({ index, wallMs }) =>
    wallMs <= futureMs &&
    steps.every((step) =>
      index < step.index ? wallMs <= step.trustedUntilMs : wallMs >= step.trustedFromMs,
    );
}

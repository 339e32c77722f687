/** Reads the store's clock, as a second opinion on the time. */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Clock } from "../../io/index.ts";
import { ArchiveFiles } from "../format/archive-files.ts";
import { isArchiveError } from "../format/archive-problem.ts";
import { CLOCK_PROBES } from "../format/names.ts";
import { endOfTimeline, type Position } from "./timeline-end.ts";

/** Age at which the probe of another process counts as left over. */
const PROBE_MS_MAX = 3_600_000;
/** Difference up to which two clocks agree. Timestamps of a store may be whole seconds. */
const AGREEMENT_MS = 3000;

/** Returns 0 if the store does not show the time. */
export async function readStoreTime(archive: ArchiveFiles): Promise<number> {
  const { store } = archive;
  const probe = `${CLOCK_PROBES}${archive.randomId()}`;
  await store.create(probe, EMPTY_BYTES);
  const probes = await archive.list(CLOCK_PROBES);
  const nowMs = probes.find(({ name }) => name === probe)?.modifiedMs ?? 0;
  for (const { name, modifiedMs } of probes) {
    if (name === probe || modifiedMs < nowMs - PROBE_MS_MAX) await store.remove(name);
  }
  return nowMs;
}

/**
 * Returns the archive with a clock that matches the member's, for a command that writes timestamps on
 * another machine. The store's clock replaces the caller's if the member's last object agrees with it.
 */
export async function withMemberClock(
  archive: ArchiveFiles,
  timeline: string,
): Promise<ArchiveFiles> {
  const { store, tools, clock } = archive;
  const storeMs = await readStoreTime(archive);
  const offsetMs = storeMs - clock.wallMs();
  if (storeMs === 0 || Math.abs(offsetMs) <= AGREEMENT_MS) return archive;
  const { wallMs = 0, number } = await endOfTimeline(archive, timeline);
  const last = (await archive.listing(timeline, "log")).logs.find(({ first }) => first === number);
  if (last === undefined || Math.abs(last.modifiedMs - wallMs) > AGREEMENT_MS) return archive;
  const corrected: Clock = {
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => clock.wallMs() + offsetMs,
    setTimer: (delayMs, fire) => clock.setTimer(delayMs, fire),
    soon: (fire) => clock.soon(fire),
  };
  return new ArchiveFiles(store, tools, corrected);
}

/** Returns the age of the last log object by the store's clock, or 0 if the store does not tell. */
export async function storedAge(
  archive: ArchiveFiles,
  { timeline, number }: Position,
): Promise<number> {
  try {
    const last = (await archive.listing(timeline, "log")).logs.find(
      ({ first }) => first === number,
    );
    return last?.modifiedMs ? Math.max(0, (await readStoreTime(archive)) - last.modifiedMs) : 0;
  } catch (error) {
    if (!isArchiveError(error)) throw error;
    return 0;
  }
}

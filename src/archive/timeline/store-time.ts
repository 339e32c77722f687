/** Reads the store's clock, as a second opinion on the time. */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { ArchiveFiles } from "../format/archive-files.ts";
import { isArchiveError, unlessDamaged, unlessKeyIsMissing } from "../format/archive-problem.ts";
import { CLOCK_PROBES, type LogFile, logName, timelineObject } from "../format/names.ts";
import { endOfTimeline, type Position } from "./timeline-end.ts";

/** Age at which the probe of another process counts as left over. */
const PROBE_MS_MAX = 3_600_000;
/** Difference up to which two clocks agree. Timestamps of a store may be whole seconds. */
const AGREEMENT_MS = 3000;
/** Number of log objects whose timestamps must all contradict the member's. */
const CLOCK_SAMPLES = 10;

/** Returns 0 if the store does not show the time. */
export async function readStoreTime(archive: ArchiveFiles): Promise<number> {
  const { store } = archive;
  const probe = `${CLOCK_PROBES}${archive.randomId()}`;
  await store.create(probe, EMPTY_BYTES);
  const probes = await archive.list(CLOCK_PROBES);
  const nowMs = probes.find(({ name }) => name === probe)?.modifiedMs ?? 0;
  const leftovers = probes.filter(({ modifiedMs }) => modifiedMs < nowMs - PROBE_MS_MAX);
  // A retention lock releases the oldest objects first.
  leftovers.sort((one, other) => one.modifiedMs - other.modifiedMs);
  await archive.cleanUp([...leftovers.map(({ name }) => name), probe]);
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
  const { clock } = archive;
  const storeMs = await readStoreTime(archive);
  const offsetMs = storeMs - clock.wallMs();
  if (storeMs === 0 || Math.abs(offsetMs) <= AGREEMENT_MS) return archive;
  const { wallMs = 0, number = 0 } = (await unlessDamaged(endOfTimeline(archive, timeline))) ?? {};
  const [last] = await archive.list(logName(timeline, number));
  if (last === undefined || Math.abs(last.modifiedMs - wallMs) > AGREEMENT_MS) return archive;
  return archive.withWallClock(() => clock.wallMs() + offsetMs);
}

/** Returns the age of the last log object by the store's clock, or 0 if the store does not tell. */
export async function storedAge(
  archive: ArchiveFiles,
  { timeline, number }: Position,
): Promise<number> {
  try {
    const [last] = await archive.list(logName(timeline, number));
    return last?.modifiedMs ? Math.max(0, (await readStoreTime(archive)) - last.modifiedMs) : 0;
  } catch (error) {
    if (!isArchiveError(error)) throw error;
    return 0;
  }
}

/**
 * Returns a warning if the store's timestamps around a time contradict the member's, or null. One late upload proves
 * nothing, so the smallest difference counts. Merged objects are not used, because they are written later.
 */
export async function checkMemberClock(
  archive: ArchiveFiles,
  timeline: string,
  begunMs: number,
  wallMs: number,
): Promise<string | null> {
  const distance = ({ modifiedMs }: LogFile): number => Math.abs(modifiedMs - wallMs);
  const logs = (await archive.listing(timeline, "log")).logs.filter(
    ({ modifiedMs }) => modifiedMs > 0,
  );
  const offsets: number[] = [];
  for (const file of logs.sort((a, b) => distance(a) - distance(b)).slice(0, CLOCK_SAMPLES)) {
    const [object] = (await unlessKeyIsMissing(unlessDamaged(archive.log(file)))) ?? [];
    const sentMs = object?.takeover?.wallMs ?? object?.marks.at(-1)?.wallMs;
    if (sentMs !== undefined) offsets.push(file.modifiedMs - sentMs);
  }
  const offsetMs = Math.max(0, Math.min(...offsets)) + Math.min(0, Math.max(...offsets));
  // A wrong clock shifts all objects alike, whereas the wait for the next upload varies.
  const alike = offsets.filter((each) => Math.abs(each - offsetMs) <= AGREEMENT_MS).length;
  if (Math.abs(offsetMs) <= AGREEMENT_MS || alike < Math.max(3, offsets.length / 2)) return null;
  // In a copy of an archive, all objects have the time of the copy, so the oldest one seems to be the most delayed.
  const [first] = await archive.list(timelineObject(timeline));
  if (offsetMs > 0 && (first?.modifiedMs ?? 0) - begunMs > offsetMs + AGREEMENT_MS) return null;
  const seconds = Math.round(Math.abs(offsetMs) / 1000);
  const [side, effect] = offsetMs > 0 ? ["behind", "later"] : ["ahead of", "earlier"];
  return (
    `the member's clock seems to have been ${seconds} s ${side} the store's, so the restored state ` +
    `may be up to ${seconds} s ${effect} than the requested time. Check the restored revision, or restore by revision`
  );
}

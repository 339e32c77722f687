/**
 * Reads and changes which timeline is the current one: the one that a member without data continues,
 * and that a restore uses by default. It is never simply the latest one, which may be a test copy's.
 */
import { pause } from "../io/index.ts";
import type { ArchiveFiles } from "./archive-files.ts";
import { ArchiveProblem } from "./archive-problem.ts";
import { beginEpoch, type Instance, LEASE_MARGIN } from "./begin-epoch.ts";
import { ObjectKind, openObject, sealObject } from "./envelope.ts";
import { damageOf, hasDatabase, timelineOf } from "./find-moment.ts";
import { decodeSwitch, encodeSwitch, type TimelineSwitch } from "./manifests.ts";
import { CURRENT, clusterOf, currentName } from "./names.ts";
import { endOfTimeline, findEnd, type Position } from "./timeline-end.ts";

export interface CurrentTimeline extends TimelineSwitch {
  readonly number: number;
}

/** Returns null if no timeline was ever marked, as in an archive of release 0.2.0. */
export async function readCurrent(archive: ArchiveFiles): Promise<CurrentTimeline | null> {
  const latest = (await archive.store.list(CURRENT)).at(-1);
  return latest === undefined ? null : readSwitch(archive, latest.name);
}

/** Returns every change of the current timeline, the latest first. */
export async function readSwitches(archive: ArchiveFiles): Promise<CurrentTimeline[]> {
  const objects = await archive.store.list(CURRENT);
  return Promise.all(objects.reverse().map(({ name }) => readSwitch(archive, name)));
}

/** A corrupt object names the timeline "", so that a promotion can still replace it. */
async function readSwitch(archive: ArchiveFiles, name: string): Promise<CurrentTimeline> {
  const found = await decodeSwitchObject(archive, name).catch(damageOf);
  const number = Number(name.slice(CURRENT.length));
  return found instanceof ArchiveProblem
    ? { timeline: "", wallMs: 0, number }
    : { ...found, number };
}

/** Throws ArchiveProblem if the object is corrupt. */
export async function decodeSwitchObject(
  archive: ArchiveFiles,
  name: string,
): Promise<TimelineSwitch> {
  const bytes = await archive.read(name);
  const { content } = await openObject(archive.tools, name, bytes, ObjectKind.current);
  return decodeSwitch(name, content);
}

/** Makes a timeline the current one. Returns false if somebody else replaced `previous` first. */
export async function markCurrent(
  archive: ArchiveFiles,
  previous: Pick<CurrentTimeline, "number"> | null,
  timeline: string,
): Promise<boolean> {
  const content = encodeSwitch({ timeline, wallMs: archive.clock.wallMs() });
  const { bytes } = await sealObject(archive.tools, ObjectKind.current, content);
  if (await archive.store.create(currentName((previous?.number ?? 0) + 1), bytes)) return true;
  return (await readCurrent(archive))?.timeline === timeline;
}

export interface Succession {
  readonly successor: string;
  readonly isPromotion: boolean;
  /** Called with the end of the old timeline. May throw to prevent the change. */
  readonly check?: (end: Position) => void;
}

/**
 * Ends a timeline in favor of another one. Its owner finds a takeover and stops, and an instance that
 * starts later follows the pointer in it. That object decides; `current/` is updated afterwards.
 */
export async function retireTimeline(
  archive: ArchiveFiles,
  instance: Instance,
  timeline: string,
  { successor, isPromotion, check = () => {} }: Succession,
): Promise<void> {
  const end = await findEnd(archive, timeline);
  if (end === null || end.takeover?.successor === successor) return;
  await beginEpoch(archive, instance, end, { keepsRevision: true, successor, isPromotion, check });
}

/** Makes a timeline the current one at an operator's request. Returns the previous one, if any. */
export async function promoteTimeline(
  archive: ArchiveFiles,
  instance: Instance,
  timeline: string,
  isPromotion: boolean = true,
): Promise<string | null> {
  const timelines = await archive.timelines();
  if (!timelines.includes(timeline)) {
    throw new ArchiveProblem(`there is no timeline ${timeline}; there are ${timelines.join(", ")}`);
  }
  if (!(await hasDatabase(archive, timeline))) {
    throw new ArchiveProblem(`timeline ${timeline} cannot be restored yet: it has no base`);
  }
  await archive.prepare();
  const current = await readCurrent(archive);
  const end = await endOfTimeline(archive, timeline);
  if (successorOf(end) !== "") {
    await beginEpoch(archive, instance, end, { keepsRevision: true, check: () => {} });
  }
  const previous = current?.timeline || null;
  if (previous !== null && previous !== timeline) {
    await retireTimeline(archive, instance, previous, { successor: timeline, isPromotion });
    // The old owner may still serve reads. After a rollback, the next instance waits for it instead.
    const leaseMs = isPromotion ? ((await findEnd(archive, previous))?.leaseMs ?? 0) : 0;
    if (leaseMs > 0) await pause(archive.clock, leaseMs * LEASE_MARGIN);
  }
  if (await markCurrent(archive, current, timeline)) return previous;
  throw new ArchiveProblem("somebody else changed the current timeline at the same time");
}

/** Returns the timeline that replaced this one, or "". */
export function successorOf({ takeover }: Position): string {
  return takeover?.successor ?? "";
}

/** Returns a timeline and those that it continues after gaps, the latest first. */
export async function gapAncestry(archive: ArchiveFiles, timeline: string): Promise<string[]> {
  const ancestry = [timeline];
  for (;;) {
    const begun = await timelineOf(archive, ancestry.at(-1)!);
    if (begun?.origin !== "gap" || ancestry.includes(begun.parent)) return ancestry;
    ancestry.push(begun.parent);
  }
}

/**
 * Returns the timeline that a member of this cluster continues if it has no data, or null if the
 * archive is empty. Throws ArchiveProblem rather than guess.
 */
export async function timelineToContinue(
  archive: ArchiveFiles,
  clusterId: bigint,
): Promise<string | null> {
  const timelines = await archive.timelines();
  const own = timelines.filter((timeline) => clusterOf(timeline) === clusterId);
  if (own.length === timelines.length && own.length < 2) return own[0] ?? null;
  const { url } = archive.store;
  const switches = await readSwitches(archive);
  const current = switches[0]?.timeline || undefined;
  if (current !== undefined && clusterOf(current) === clusterId) return current;
  const candidates = own.filter((name) => !switches.some(({ timeline }) => timeline === name));
  if (candidates.length === 1) return candidates[0]!;
  if (candidates.length > 1) {
    throw new ArchiveProblem(
      `${url} has several timelines of this cluster (${candidates.join(", ")}), and none is marked as current. ` +
        `Compare them with "cairn archive list", and choose one with "cairn archive promote ${url} --timeline NAME"`,
    );
  }
  // The cluster's id comes from the name and the URL of the member, so one of them has probably changed.
  throw new ArchiveProblem(
    `${url} has another cluster (${current ?? timelines.at(-1)}), and this member has no data. To continue that ` +
      "cluster, start with the --name, --initial-advertise-peer-urls and --initial-cluster-token that it had, or " +
      `restore it: cairn util restore. For a new cluster, choose another place, such as ${url}/new`,
  );
}

/**
 * Returns the timelines that hold the history of a cluster, the latest first. `known` is the timeline
 * that the cluster writes, which tells a copy from the original with the same id.
 */
export async function lineageOf(
  archive: ArchiveFiles,
  clusterId: bigint,
  known: string = "",
): Promise<string[]> {
  const timelines = await archive.timelines();
  const exists = (name: string): boolean => timelines.includes(name);
  const history = (await readSwitches(archive)).map(({ timeline }) => timeline).filter(exists);
  const ancestries = await Promise.all(history.map((name) => gapAncestry(archive, name)));
  const lineage = [...new Set(ancestries.flat())].filter(exists);
  if (exists(known) && !lineage.includes(known))
    return (await gapAncestry(archive, known)).filter(exists);
  if (lineage[0] !== undefined && clusterOf(lineage[0]) === clusterId) return lineage;
  return timelines.filter((timeline) => clusterOf(timeline) === clusterId).reverse();
}

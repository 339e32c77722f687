/** Restores states from the archive as an operator does, and judges restores by time. */
import { decodeKeyValue } from "../../../src/api/index.ts";
import {
  type ArchiveFiles,
  ArchiveProblem,
  clusterOf,
  lineageOf,
  MissingMoment,
  type Moment,
  promoteTimeline,
  type Restored,
  readCurrent,
  restoreDatabase,
  rollBack,
} from "../../../src/archive/index.ts";
import { TIMELINES } from "../../../src/archive/names.ts";
import { latin1Text } from "../../../src/base/bytes.ts";
import { memberPaths } from "../../../src/base/member-paths.ts";
import { restoreMember } from "../../../src/cli/util/restore/restore-member.ts";
import { openTestDatabase } from "../../../src/database/testing/open-test-database.ts";
import { newBunDigest } from "../../../src/io/bun/index.ts";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import { initialClusterOf, parseInitialCluster } from "../../../src/state/cluster/index.ts";
import { initialClusterOf as initialClusterText } from "../sim-cluster.ts";
import type { Bucket } from "./bucket.ts";
import { withSmallFiles } from "./disks.ts";
import { type ClockError, DATA_DIRECTORY, type Deployment, type Instance } from "./instance.ts";
import { type Ledger, textOf, type Write } from "./ledger.ts";
import type { Profile } from "./profile.ts";
import { type Period, type Stage, WORLD_START_MS } from "./stage.ts";

export interface RestoredState extends Pick<Restored, "timeline" | "mark" | "caveat"> {
  readonly keys: ReadonlySet<string>;
  readonly disk: FaultDisk;
}

/** A restore by time, which is judged when the fate of every write is known. */
interface Probe {
  readonly atMs: number;
  readonly madeMs: number;
  /** Whether the restore warned that the archive ends before that time. */
  readonly hasCaveat: boolean;
  readonly keys: ReadonlySet<string>;
}

const PATH = "db";
/** The precision that a restore by time guarantees. */
const PRECISION_MS = 1000;

/** Restores without --timeline. If that is rejected as ambiguous, it names the timelines of production. */
export async function restore(
  files: ArchiveFiles,
  moment: Moment,
  timelines: string | readonly string[] = "",
): Promise<RestoredState | ArchiveProblem> {
  const disk = withSmallFiles(new FaultDisk());
  try {
    const options = { disk, path: PATH, moment, timeline: timelines, pageCacheBytes: 1 << 20 };
    const { timeline, mark, caveat } = await restoreDatabase(files, {
      ...options,
      onProgress() {},
    });
    const keys = new Set<string>();
    const database = openTestDatabase(disk);
    database.forEach("key", (_, value) => keys.add(latin1Text(decodeKeyValue(value).key)));
    database.close();
    keys.delete("");
    return { timeline, mark, caveat, keys, disk };
  } catch (error) {
    if (!(error instanceof ArchiveProblem)) throw error;
    if (!error.message.includes("timeline is ambiguous")) return error;
    return restore(files, moment, await lineageOf(files, clusterOf(await productionOf(files))));
  }
}

/** Returns the current timeline, or the first one if an outage has kept production from marking it as current. */
async function productionOf(files: ArchiveFiles): Promise<string> {
  const current = await readCurrent(files);
  if (current !== null) return current.timeline;
  const objects = await files.store.list(TIMELINES);
  return objects.sort((a, b) => a.modifiedMs - b.modifiedMs)[0]!.name.slice(TIMELINES.length);
}

/** Returns the disk that `cairn util restore` creates for a member. */
export function restoredDisk(
  state: RestoredState,
  { memberNames, clusterToken }: Deployment,
  name: string,
  revisionBump: number,
): FaultDisk {
  const disk = withSmallFiles(new FaultDisk());
  const paths = memberPaths(DATA_DIRECTORY, "");
  const byName = parseInitialCluster(initialClusterText(memberNames));
  const placeDatabase = (): void => {
    const bytes = state.disk.contents(PATH);
    const file = disk.open(paths.databasePath, { create: true });
    file.writeAt(bytes, 0, bytes.length, 0);
    file.close();
  };
  const cluster = initialClusterOf(byName, clusterToken, newBunDigest);
  restoreMember({ disk, paths, log() {}, placeDatabase, name, cluster, revisionBump });
  return disk;
}

/** Makes a restored state the current one, as `cairn archive rollback` does. */
export async function rollBackTo(
  files: ArchiveFiles,
  { timeline, mark }: RestoredState,
): Promise<void> {
  const disk = withSmallFiles(new FaultDisk());
  const moment = { kind: "entry", index: mark.index } as const;
  const options = { disk, path: PATH, moment, timeline, onProgress() {} };
  for (let attempt = 1; ; attempt++) {
    try {
      await rollBack(files, commandInstance(files), options);
      return;
    } catch (error) {
      const isAmbiguous = String(error).includes("timeline is ambiguous");
      if (!isAmbiguous || attempt === 20) throw error;
      // Clients have written to a test copy, so the operator confirms which timeline is production.
      await promote(files, await productionOf(files));
    }
  }
}

export function promote(files: ArchiveFiles, timeline: string): Promise<unknown> {
  return promoteTimeline(files, commandInstance(files), timeline);
}

function commandInstance(files: ArchiveFiles) {
  return { id: files.randomId(), host: "operator", isSynced: false };
}

function clockErrorsOf({ clockErrors, endMs }: Instance): ClockError[] {
  return clockErrors.map((error) => ({ ...error, toMs: Math.min(error.toMs, endMs) }));
}

export class RestoreChecks {
  /** Earliest time that the archive is meant to hold. */
  coveredFromMs = Number.POSITIVE_INFINITY;
  /** Periods in which a restored cluster served before it was promoted. The archive has no state for them. */
  readonly unpromoted: Period[] = [];
  readonly #stage: Stage;
  readonly #bucket: Bucket;
  readonly #ledger: Ledger;
  readonly #profile: Profile;
  readonly #probes: Probe[] = [];

  constructor(stage: Stage, bucket: Bucket, ledger: Ledger, profile: Profile) {
    this.#stage = stage;
    this.#bucket = bucket;
    this.#ledger = ledger;
    this.#profile = profile;
  }

  /** Restores the latest state, which must have the required writes and all that it had before. */
  async latest(
    rule = "lost-write",
    isRequired: (write: Write) => boolean = () => false,
  ): Promise<RestoredState | null> {
    const { nowMs } = this.#stage;
    const state = await restore(this.#bucket.files, { kind: "newest" });
    const isFailed = state instanceof ArchiveProblem;
    const where = isFailed ? `the archive (${state.message})` : `timeline ${state.timeline}`;
    const keys = isFailed ? new Set<string>() : state.keys;
    const isExpected = (write: Write): boolean => write.archivedMs <= nowMs || isRequired(write);
    this.#ledger.checkState(where, keys, isExpected, rule);
    for (const key of keys) {
      const write = this.#ledger.writes.get(key);
      if (write !== undefined) write.archivedMs = Math.min(write.archivedMs, nowMs);
    }
    return isFailed ? null : state;
  }

  /** Restores a time near that of a random write. */
  async probe(): Promise<void> {
    const stage = this.#stage;
    const random = stage.world.random("probes");
    const writes = [...this.#ledger.writes.values()].filter(({ ackMs }) => ackMs <= stage.nowMs);
    if (writes.length === 0) return;
    // Times just beyond the precision are the ones that a late or an early timestamp gets wrong.
    const { beginMs, ackMs } = random.pick(writes);
    const atMs = Math.round(
      random.pick([
        ackMs + PRECISION_MS + 2,
        beginMs - PRECISION_MS - 2,
        random.pick(writes).ackMs + (random.next() - 0.5) * 10_000,
      ]),
    );
    const isUnpromoted = this.unpromoted.some(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs);
    if (atMs > stage.nowMs || atMs < 0 || isUnpromoted) return;
    const moment = { kind: "time", wallMs: WORLD_START_MS + atMs } as const;
    const state = await restore(this.#bucket.files, moment);
    const result = state instanceof ArchiveProblem ? state.message : `${state.keys.size} keys`;
    stage.world.note(`restore at ${atMs}: ${result}`);
    if (state instanceof ArchiveProblem) await this.#checkFailure(atMs, moment, state);
    else {
      // The warning after a clean shutdown is routine, so it excuses nothing here.
      const isWarned = state.caveat !== null && !state.caveat.includes("shut down cleanly");
      const hasCaveat = isWarned && this.#profile.mode !== "synced";
      this.#probes.push({ atMs, madeMs: stage.nowMs, hasCaveat, keys: state.keys });
    }
  }

  /** Judges all restores by time. `surviving` has the keys of production at the end of the run. */
  judge(surviving: ReadonlySet<string>, instances: readonly Instance[]): void {
    const writes = [...this.#ledger.writes.values()];
    for (const { atMs, madeMs, hasCaveat, keys } of this.#probes) {
      this.#stage.count("checked: restore by time");
      const where = `the restore at ${atMs}, made at ${madeMs.toFixed(0)},`;
      const isTimed = (write: Write): boolean => this.#hasKnownTime(write, madeMs, instances);
      const isRequired = (write: Write): boolean =>
        write.ackMs < atMs - PRECISION_MS &&
        surviving.has(write.key) &&
        (!hasCaveat || write.archivedMs <= madeMs) &&
        isTimed(write);
      this.#ledger.checkState(where, keys, isRequired, "restore-too-early");
      const later = writes.filter(
        (write) => write.beginMs > atMs + PRECISION_MS && keys.has(write.key) && isTimed(write),
      );
      if (later.length > 0) this.#stage.report("restore-too-late", `${where} has ${textOf(later)}`);
    }
  }

  /**
   * Whether the archive could know at `madeMs` when a write was made, or else that it does not know.
   * A wrong clock can be noticed only if its timestamps contradict the right one of another write.
   * One that was ahead also hides the writes after it, until the true time has reached its timestamps.
   */
  #hasKnownTime(write: Write, madeMs: number, instances: readonly Instance[]): boolean {
    const errorsOf = ({ instance, beginMs, ackMs }: Write): ClockError[] =>
      (this.#profile.mode === "cluster" || ackMs > madeMs ? instances : [instance])
        .flatMap(clockErrorsOf)
        .filter(({ fromMs, toMs }) => fromMs <= ackMs + PRECISION_MS && beginMs <= toMs);
    const witnesses = [...this.#ledger.writes.values()].filter(
      (other) =>
        other.generation === write.generation &&
        other.archivedMs <= madeMs &&
        other.ackMs <= madeMs,
    );
    const isContradicted = ({ fromMs, toMs, offsetMs }: ClockError, other: Write): boolean =>
      offsetMs > 0
        ? other.beginMs > toMs && other.ackMs + 2 * PRECISION_MS < fromMs + offsetMs
        : other.ackMs < fromMs && other.beginMs - 2 * PRECISION_MS > toMs + offsetMs;
    const earlier = instances
      .flatMap(clockErrorsOf)
      .filter(({ toMs, offsetMs }) => toMs < write.beginMs && write.beginMs <= toMs + offsetMs);
    // A write with a wrong time is dated by the next timestamp, which a second wrong clock may make too early.
    const later = (errorsOf(write).length > 0 ? instances : [])
      .flatMap(clockErrorsOf)
      .filter(
        ({ fromMs, offsetMs }) => write.beginMs < fromMs && fromMs + offsetMs < write.beginMs,
      );
    const isHidden = (error: ClockError): boolean =>
      !witnesses.some((other) => isContradicted(error, other) && errorsOf(other).length === 0);
    return ![...errorsOf(write), ...earlier, ...later].some(isHidden);
  }

  async #checkFailure(atMs: number, moment: Moment, problem: ArchiveProblem): Promise<void> {
    const stage = this.#stage;
    const { production, actions, faults } = this.#profile;
    const what = `the restore at ${atMs} failed: ${problem.message}`;
    stage.count("checked: rejected restore");
    const { retentionMs } = production;
    const isExpired = retentionMs > 0 && atMs < stage.nowMs - retentionMs;
    if (isExpired || atMs < this.coveredFromMs) return;
    // A wrong clock may leave only a base whose log was lost when the archive was emptied.
    const mayBeLost = actions.includes("empty") && faults.includes("clock");
    if (mayBeLost && problem.message.includes("are missing")) return;
    if (!(problem instanceof MissingMoment)) {
      stage.report("restore-failed", what);
      return;
    }
    const unpruned = this.#bucket.unpruned();
    if (unpruned !== null && !((await restore(unpruned, moment)) instanceof ArchiveProblem)) {
      stage.report("pruned", `${what}; it succeeds with the removed objects`);
    }
    const isArchived = [...this.#ledger.writes.values()].some(
      ({ beginMs, archivedMs }) => beginMs > atMs && archivedMs <= stage.nowMs,
    );
    if (isArchived && actions.length + faults.length === 0) stage.report("restore-failed", what);
  }
}

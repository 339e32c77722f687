/** Restores states from the archive as an operator does, and judges restores by time. */
import { decodeKeyValue } from "../../../src/api/index.ts";
import { TIMELINES } from "../../../src/archive/format/names.ts";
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
import { latin1Text } from "../../../src/base/bytes.ts";
import { memberPaths } from "../../../src/base/member-paths.ts";
import { openTestDatabase } from "../../../src/database/testing/open-test-database.ts";
import { newBunDigest } from "../../../src/io/bun/index.ts";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import { initialClusterOf, parseInitialCluster } from "../../../src/state/cluster/index.ts";
import { restoreMember } from "../../../src/storage/offline/restore/restore-member.ts";
import { initialClusterOf as initialClusterText } from "../members/sim-cluster.ts";
import { DATA_DIRECTORY } from "../members/supervised-member.ts";
import type { Bucket } from "./bucket.ts";
import { withSmallFiles } from "./disks.ts";
import type { ClockError, Deployment, Instance } from "./instance.ts";
import { type Ledger, textOf, type Write } from "./ledger.ts";
import type { Profile } from "./profile.ts";
import { clockErrorsOf, isAmbiguous, PRECISION_MS, type Rejections } from "./rejections.ts";
import { type Stage, WORLD_START_MS } from "./stage.ts";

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
  /** Time before which an acknowledged write must be in the restored state. */
  readonly requiredMs: number;
  readonly keys: ReadonlySet<string>;
}

const PATH = "db";
const ROLLBACK_ATTEMPTS_MAX = 20;

export async function restore(
  files: ArchiveFiles,
  moment: Moment,
  timelines: string | readonly string[] = "",
): Promise<RestoredState | ArchiveProblem> {
  const disk = withSmallFiles(new FaultDisk());
  try {
    const options = { disk, path: PATH, moment, timeline: timelines, pageCacheBytes: 1 << 20 };
    const { timeline, mark, caveat, divergence } = await restoreDatabase(files, {
      ...options,
      onProgress() {},
    });
    if (divergence !== null) throw new Error(divergence);
    const keys = new Set<string>();
    const database = openTestDatabase(disk);
    database.forEach("key", (_, value) => keys.add(latin1Text(decodeKeyValue(value).key)));
    database.close();
    keys.delete("");
    return { timeline, mark, caveat, keys, disk };
  } catch (error) {
    if (!(error instanceof ArchiveProblem)) throw error;
    return error;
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

function commandInstance(files: ArchiveFiles) {
  return { id: files.randomId(), host: "operator", isSynced: false };
}

export class RestoreChecks {
  /** Earliest time that the archive is meant to hold. */
  coveredFromMs = Number.POSITIVE_INFINITY;
  readonly #stage: Stage;
  readonly #bucket: Bucket;
  readonly #ledger: Ledger;
  readonly #profile: Profile;
  readonly #rejections: Rejections;
  readonly #probes: Probe[] = [];

  constructor(
    stage: Stage,
    bucket: Bucket,
    ledger: Ledger,
    profile: Profile,
    rejections: Rejections,
  ) {
    this.#stage = stage;
    this.#bucket = bucket;
    this.#ledger = ledger;
    this.#profile = profile;
    this.#rejections = rejections;
  }

  /** Restores without --timeline. If that is rejected as ambiguous, it checks why and names production's timelines. */
  async #restore(moment: Moment): Promise<RestoredState | ArchiveProblem> {
    const { files } = this.#bucket;
    const state = await restore(files, moment);
    if (!(state instanceof ArchiveProblem)) this.#stage.count(`restored: ${moment.kind}`);
    if (!(state instanceof ArchiveProblem && isAmbiguous(state))) return state;
    const atMs = moment.kind === "time" ? moment.wallMs - WORLD_START_MS : Number.POSITIVE_INFINITY;
    this.#rejections.checkAmbiguity(`the restore at ${atMs} failed: ${state.message}`, atMs);
    return restore(files, moment, await lineageOf(files, clusterOf(await productionOf(files))));
  }

  /** Makes a restored state the current one, as `cairn archive rollback` does. */
  async rollBack({ timeline, mark }: RestoredState): Promise<void> {
    const { files } = this.#bucket;
    const disk = withSmallFiles(new FaultDisk());
    const moment = { kind: "entry", index: mark.index } as const;
    const options = { disk, path: PATH, moment, timeline, onProgress() {} };
    for (let attempt = 1; ; attempt++) {
      const fromMs = this.#stage.nowMs;
      try {
        await rollBack(files, commandInstance(files), options);
        this.#stage.count("restored: rollback");
        this.#rejections.confirmedMs = fromMs;
        this.#rejections.switches.push({ fromMs, toMs: this.#stage.nowMs });
        return;
      } catch (error) {
        if (!isAmbiguous(error) || attempt === ROLLBACK_ATTEMPTS_MAX) throw error;
        this.#rejections.checkAmbiguity(
          `the rollback failed: ${error}`,
          Number.POSITIVE_INFINITY,
          fromMs,
        );
        await this.confirm();
      }
    }
  }

  /** Promotes the timeline of a restored cluster that was started at `fromMs`. */
  async promote(timeline: string, fromMs: number): Promise<void> {
    await this.#markCurrent(timeline);
    this.#rejections.switches.push({ fromMs, toMs: this.#stage.nowMs });
  }

  /** Promotes the timeline of production again, as an operator does after clients have written to a test copy. */
  async confirm(): Promise<void> {
    await this.#markCurrent(await productionOf(this.#bucket.files));
  }

  async #markCurrent(timeline: string): Promise<void> {
    const { files } = this.#bucket;
    const { nowMs } = this.#stage;
    await promoteTimeline(files, commandInstance(files), timeline);
    this.#rejections.confirmedMs = nowMs;
  }

  /** Restores the latest state, which must have the required writes and all that it had before. */
  async latest(
    rule = "lost-write",
    isRequired: (write: Write) => boolean = () => false,
  ): Promise<RestoredState | null> {
    const { nowMs } = this.#stage;
    const state = await this.#restore({ kind: "newest" });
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
    if (atMs <= stage.nowMs && atMs >= 0) await this.at(atMs);
  }

  /** Restores a time, and keeps the state for `judge`. Returns null if the restore fails. */
  async at(atMs: number): Promise<RestoredState | null> {
    const stage = this.#stage;
    const moment = { kind: "time", wallMs: WORLD_START_MS + atMs } as const;
    const state = await this.#restore(moment);
    const result = state instanceof ArchiveProblem ? state.message : `${state.keys.size} keys`;
    stage.world.note(`restore at ${atMs}: ${result}`);
    if (state instanceof ArchiveProblem) {
      await this.#checkFailure(atMs, moment, state);
      return null;
    }
    // The warning after a clean shutdown is routine, so it excuses nothing here.
    const isWarned = state.caveat !== null && !state.caveat.includes("shut down cleanly");
    const hasCaveat = isWarned && this.#profile.mode !== "synced";
    // The archive learns of a restored cluster only from its timeline. Until then, it uses the old one and warns.
    const startMs = state.caveat === null ? null : this.#rejections.unannouncedSinceMs(atMs);
    const requiredMs = Math.min(atMs - PRECISION_MS, startMs ?? atMs);
    this.#probes.push({ atMs, madeMs: stage.nowMs, hasCaveat, requiredMs, keys: state.keys });
    return state;
  }

  /** Judges all restores by time. `surviving` has the keys of production at the end of the run. */
  judge(surviving: ReadonlySet<string>, instances: readonly Instance[]): void {
    const writes = [...this.#ledger.writes.values()];
    for (const probe of this.#probes) {
      const { atMs, madeMs, hasCaveat, requiredMs, keys } = probe;
      this.#stage.count("checked: restore by time");
      const where = `the restore at ${atMs}, made at ${madeMs.toFixed(0)},`;
      const isTimed = (write: Write): boolean => this.#hasKnownTime(write, probe, instances);
      const isRequired = (write: Write): boolean =>
        write.ackMs < requiredMs &&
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
  #hasKnownTime(write: Write, { atMs, madeMs }: Probe, instances: readonly Instance[]): boolean {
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
    // A write with a wrong time is dated by the next timestamp, which a second wrong clock may put before the probe.
    const later = (errorsOf(write).length > 0 && atMs < write.beginMs ? instances : [])
      .flatMap(clockErrorsOf)
      .filter(({ toMs }) => write.beginMs < toMs)
      .filter(({ fromMs, offsetMs }) => Math.max(fromMs, write.beginMs) + offsetMs <= atMs);
    const isHidden = (error: ClockError): boolean =>
      !witnesses.some((other) => isContradicted(error, other) && errorsOf(other).length === 0);
    return ![...errorsOf(write), ...earlier, ...later].some(isHidden);
  }

  async #checkFailure(atMs: number, moment: Moment, error: ArchiveProblem): Promise<void> {
    const stage = this.#stage;
    const what = `the restore at ${atMs} failed: ${error.message}`;
    const { retentionMs } = this.#profile.production;
    const isExpired = retentionMs > 0 && atMs < stage.nowMs - retentionMs;
    if (isExpired || atMs < this.coveredFromMs) return stage.count("rejected: before the archive");
    // A wrong clock may leave only a base whose log was lost when the archive was emptied.
    const isLost = this.#rejections.wasEmptied && error.message.includes("are missing");
    if (!(error instanceof MissingMoment || isLost)) return stage.report("restore-failed", what);
    const unpruned = this.#bucket.unpruned();
    if (unpruned !== null && !((await restore(unpruned, moment)) instanceof ArchiveProblem)) {
      stage.report("pruned", `${what}; it succeeds with the removed objects`);
    }
    this.#rejections.checkMissingTime(what, atMs);
  }
}

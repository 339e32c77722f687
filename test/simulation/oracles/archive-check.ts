/**
 * Judges the archive of a run: whatever moment is restored must be one that the cluster had, the newest one must have
 * everything, and damage of any object must be found and named.
 */
import { decodeKeyValue } from "../../../src/api/index.ts";
import {
  type ArchiveFiles,
  endOfTimeline,
  MissingMoment,
  type Moment,
  restoreDatabase,
  surveyTimeline,
  type TimelineSurvey,
  verifyTimeline,
} from "../../../src/archive/index.ts";
import { latin1Text } from "../../../src/base/bytes.ts";
import { openTestDatabase } from "../../../src/database/testing/open-test-database.ts";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import { FaultStore } from "../../../src/io/testing/fault-store.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import type { Member } from "../../../src/server/index.ts";
import { openReplicatedState, type ReplicatedState } from "../../../src/state/machine/index.ts";
import { type Period, WORLD_START_MS } from "../archive/stage.ts";
import { type KeyValue, sameKeyValue, sameList } from "../checkers/kv-operations.ts";
import type { RevisionHistory } from "../checkers/revision-history.ts";
import type { Violation } from "../checkers/violations.ts";
import type { SimArchive } from "../members/sim-archive.ts";
import { settled } from "../world/settled.ts";
import type { MemberOracles } from "./member-oracles.ts";
import { stateFingerprint } from "./state-fingerprint.ts";

const MOMENTS = 4;
const DAMAGES = 3;
const EVERYTHING = { key: new Uint8Array([0]), end: new Uint8Array([0]) };
const ALL = { limit: 0, countOnly: false, keysOnly: false, revision: 0 };

export class ArchiveCheck {
  readonly #archive: SimArchive;
  readonly #leader: Member;
  readonly #oracles: MemberOracles;
  readonly #history: RevisionHistory;
  readonly #found: Violation[] = [];

  constructor(
    archive: SimArchive,
    leader: Member,
    oracles: MemberOracles,
    history: RevisionHistory,
  ) {
    this.#archive = archive;
    this.#leader = leader;
    this.#oracles = oracles;
    this.#history = history;
  }

  /** Whether everything that is committed can be restored. */
  isWhole(): boolean {
    const { files } = this.#archive;
    const timeline = settled(files.timelines()).at(-1);
    if (timeline === undefined) return false;
    return settled(endOfTimeline(files, timeline)).last.index >= this.#leader.node.commit();
  }

  /** `calm` is the period at the end of the run in which all members were running without faults. */
  run(random: SeededRandom, calm: Period): readonly Violation[] {
    for (const { timeline } of this.#surveys()) {
      const problems = this.#problemsOf(this.#archive.files, timeline);
      for (const problem of problems) this.#report("archive-damage", problem);
    }
    if (!this.isWhole()) this.#report("archive-late", "the newest writes are not archived");
    if (this.#found.length > 0) return this.#found;
    for (const { timeline } of this.#surveys()) this.#checkMarks(timeline);
    const newest = this.#restore({ kind: "newest" }, "");
    const state = stateFingerprint({ state: newest });
    const expected = stateFingerprint(this.#leader);
    if (state !== expected) this.#report("archive-newest", `${state} instead of ${expected}`);
    for (let i = 0; i < MOMENTS; i++) this.#checkRandomMoment(random, calm);
    const wallMs = WORLD_START_MS + calm.fromMs + random.next() * (calm.toMs - calm.fromMs);
    this.#checkMoment({ kind: "time", wallMs }, "", calm);
    for (let i = 0; i < DAMAGES; i++) this.#checkDamage(random);
    return this.#found;
  }

  #surveys(): TimelineSurvey[] {
    const { files } = this.#archive;
    const timelines = settled(files.timelines());
    return timelines.map((timeline) => settled(surveyTimeline(files, timeline)));
  }

  #problemsOf(files: ArchiveFiles, timeline: string): string[] {
    return settled(verifyTimeline(files, timeline, () => {}));
  }

  /** A restore may succeed despite a wrong mark, which still misleads the listing and the bump after a takeover. */
  #checkMarks(timeline: string): void {
    const { files } = this.#archive;
    const { logs, merged } = settled(files.listing(timeline, "log", "merged"));
    const objects = [...merged, ...logs].flatMap((file) => settled(files.log(file)));
    for (const { index, revision } of objects.flatMap(({ marks }) => marks)) {
      if (this.#history.covers(revision)) continue;
      this.#report("archive-moment", `the mark of entry ${index} has the revision ${revision}`);
    }
  }

  #checkRandomMoment(random: SeededRandom, calm: Period): void {
    const { timeline, moments } = random.pick(this.#surveys());
    if (moments === null) return;
    const { oldest, newest } = moments;
    const between = (from: number, to: number): number =>
      from + random.below(Math.max(0, to - from) + 1);
    const roundDown = (index: number): number => index - (index % 16);
    const moment = random.pick<Moment>([
      { kind: "time", wallMs: between(oldest.wallMs, newest.wallMs) },
      { kind: "revision", revision: between(oldest.revision, newest.revision) },
      {
        kind: "entry",
        index: Math.max(oldest.index, roundDown(between(oldest.index, newest.index))),
      },
    ]);
    this.#checkMoment(moment, timeline, calm);
  }

  #checkMoment(moment: Moment, timeline: string, calm: Period): void {
    const what = `${JSON.stringify(moment)} of ${timeline || "the current timeline"}`;
    let state: ReplicatedState;
    try {
      state = this.#restore(moment, timeline);
    } catch (error) {
      if (moment.kind !== "time" || !(error instanceof MissingMoment)) throw error;
      // Crashes, pauses and wrong clocks leave times that cannot be restored.
      const isCalm =
        moment.wallMs >= WORLD_START_MS + calm.fromMs && !this.#archive.hasWrongClock();
      if (isCalm) this.#report("archive-rejection", `${what}: ${error.message}`);
      return;
    }
    const index = state.stateMachine.appliedIndex();
    if (moment.kind === "entry") {
      if (index !== moment.index) this.#report("archive-moment", `${what} gave entry ${index}`);
      const difference = this.#oracles.restored(index, stateFingerprint({ state }));
      if (difference !== null) this.#found.push(difference);
    }
    const revision = state.store.revision();
    if (moment.kind === "revision" && revision !== moment.revision) {
      this.#report("archive-moment", `${what} gave revision ${revision}`);
    }
    const range = state.store.range(EVERYTHING.key, EVERYTHING.end, ALL);
    if (typeof range === "string") throw new Error(range);
    const expected = this.#history.rangeAt("\0", "\0", revision);
    if (sameList(range.kvs.map(keyValueOf), expected, sameKeyValue)) return;
    this.#report("archive-moment", `${what} has other keys than the cluster at ${revision}`);
  }

  #restore(moment: Moment, timeline: string): ReplicatedState {
    const disk = new FaultDisk();
    const options = { disk, path: "db", moment, timeline, onProgress: () => {} };
    const { divergence } = settled(restoreDatabase(this.#archive.files, options));
    if (divergence !== null) this.#report("archive-divergence", JSON.stringify(divergence));
    const { leaseTtlSecondsMin: ttlSecondsMin } = this.#leader.openFeed().replay;
    return openReplicatedState(openTestDatabase(disk), { leases: { ttlSecondsMin } });
  }

  /** Changes a bit of an object, cuts it off or removes it, in a copy of the archive. */
  #checkDamage(random: SeededRandom): void {
    const { timeline } = random.pick(this.#surveys());
    const store = new FaultStore();
    for (const [name, bytes] of this.#archive.store.inner.objects) store.objects.set(name, bytes);
    // Takeovers, requests to yield and clock changes are recorded in their names, and their contents are never read.
    const names = [...store.objects.keys()].filter(
      (name) =>
        name === "archive" ||
        (name.includes(timeline) && !/\/(takeover|yield|standby|clock)\//.test(name)),
    );
    const name = random.pick(names);
    const bytes = store.objects.get(name)!.slice();
    const at = random.below(bytes.length);
    const isCut = random.chance(0.3);
    bytes[at]! ^= 1 << random.below(8);
    store.objects.set(name, isCut ? bytes.slice(0, at) : bytes);
    const problems = this.#problemsOf(this.#archive.filesIn(store), timeline);
    if (problems.some((problem) => problem.includes(name))) return;
    const what = isCut ? `cut off at ${at}` : `changed at ${at}`;
    this.#report("archive-damage", `${name} was ${what}, and verify said ${problems.join("; ")}`);
  }

  #report(rule: string, message: string): void {
    this.#found.push({ rule, message });
  }
}

function keyValueOf(bytes: Uint8Array): KeyValue {
  const { key, value, create_revision, mod_revision, version, lease } = decodeKeyValue(bytes);
  return {
    key: latin1Text(key),
    value: latin1Text(value),
    createRevision: create_revision,
    modRevision: mod_revision,
    version,
    lease,
  };
}

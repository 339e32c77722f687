// A cluster archives its log while leaders change, members restart, and the store fails in every way
// that a network has. Whatever moment is restored must be the state that the cluster had then.
import { expect, test } from "bun:test";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { FaultStore } from "../io/testing/fault-store.ts";
import { SeededRandom } from "../io/testing/seeded-random.ts";
import { SimClock } from "../io/testing/sim-clock.ts";
import { runs, testSeed } from "../io/testing/test-seed.ts";
import { RandomEntries } from "../server/testing/random-entries.ts";
import { MachineFixture } from "../state/machine/testing/machine-fixture.ts";
import { MissingMoment } from "./format/archive-problem.ts";
import type { Base } from "./format/manifests.ts";
import { restoreDatabase } from "./restore/restore-database.ts";
import { verifyTimeline } from "./restore/verify.ts";
import { pruneTimelines } from "./retention/prune-archive.ts";
import { basesOf } from "./retention/pruning.ts";
import { ArchivedLog, ArchivingMember } from "./testing/archived-log.ts";
import { TIME_PRECISION_MS } from "./timeline/clock-steps.ts";
import type { Moment } from "./timeline/find-moment.ts";

const SEEDS = Number(process.env.CAIRN_ARCHIVE_SEEDS ?? runs(2));
const ROUNDS = 100;

class Cluster {
  readonly random: SeededRandom;
  readonly clock = new SimClock();
  readonly store = new FaultStore(this.clock);
  readonly log = new ArchivedLog(this.store, this.clock);
  readonly members: ArchivingMember[];
  readonly #entries: RandomEntries;
  /** Periods whose entries were not yet archived when a member restarted or the leader changed. */
  readonly #uncertain: { fromMs: number; toMs: number }[] = [];

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.#entries = new RandomEntries(this.random, 1);
    this.members = [1, 2, 3].map(() => new ArchivingMember(this.log));
    const faults = ["refused", "answer-lost", "none", "none", "none"] as const;
    this.store.faults = { next: () => this.random.pick(faults) };
  }

  async round(): Promise<void> {
    const { random, members, log } = this;
    for (const entry of this.#entries.take(random.below(8))) log.apply(entry);
    for (const member of members) {
      if (member.isLeading ? member.isConnected : random.chance(0.5)) {
        member.appliedIndex = log.entries.length;
      }
    }
    if (random.chance(0.1)) this.#changeLeader();
    if (random.chance(0.05)) this.#restart();
    for (const member of members) {
      if (random.chance(0.3)) {
        const free = Math.min(member.archiver.neededAfter(), member.appliedIndex);
        member.trimmedIndex = Math.max(member.trimmedIndex, free);
      }
    }
    await log.advance(random.pick([100, 1000, 1000, 5000]));
  }

  /** Returns whether the member that archived the entries around a time may not know when they were committed. */
  isUncertain(wallMs: number): boolean {
    return this.#uncertain.some(({ fromMs, toMs }) => fromMs <= wallMs && wallMs <= toMs);
  }

  #noteInterruption(): void {
    const archived = this.members.map(({ archiver }) => archiver.position()?.last.index ?? 0);
    const index = Math.max(...archived);
    if (index === this.log.entries.length) return;
    const fromMs = this.log.moments[index - 1]?.wallMs ?? 0;
    this.#uncertain.push({ fromMs, toMs: this.clock.wallMs() + TIME_PRECISION_MS });
  }

  /** The old leader may not notice for a while. */
  #changeLeader(): void {
    this.#noteInterruption();
    for (const member of this.members) {
      if (!member.isLeading || this.random.chance(0.5)) member.isLeading = false;
      else member.isConnected = false;
    }
    const next = this.random.pick(this.members);
    Object.assign(next, { isLeading: true, isConnected: true });
    next.appliedIndex = this.log.entries.length;
  }

  /** A member that was killed knows nothing of what it archived. */
  #restart(): void {
    this.#noteInterruption();
    const at = this.random.below(this.members.length);
    const { appliedIndex, trimmedIndex, isLeading, archiver } = this.members[at]!;
    void archiver.stop(0);
    const next = new ArchivingMember(this.log);
    this.members[at] = Object.assign(next, { appliedIndex, trimmedIndex, isLeading });
  }

  async end(): Promise<void> {
    this.store.faults = {};
    this.#noteInterruption();
    for (const member of this.members) member.isLeading = false;
    const leader = this.members[0]!;
    Object.assign(leader, { isLeading: true, isConnected: true });
    leader.appliedIndex = this.log.entries.length;
    await this.log.advance(100_000);
    // Nothing interrupts the leader any more, so the times of these entries are certain.
    for (const entry of this.#entries.take(5)) {
      this.log.apply(entry);
      leader.appliedIndex = entry.index;
      await this.log.advance(3000);
    }
  }

  /** Restores a moment and returns the state, and the one that the cluster had after that entry. */
  async restore(moment: Moment): Promise<{ restored: string[]; original: string[] }> {
    const disk = new FaultDisk();
    const options = { disk, path: "db", moment, timeline: "", onProgress: () => {} };
    const { mark } = await restoreDatabase(this.log.files, options);
    const expected = new MachineFixture(new FaultDisk());
    for (const entry of this.log.entries.slice(0, mark.index)) expected.apply(entry);
    const restored = new MachineFixture(disk);
    for (const fixture of [expected, restored]) fixture.settle();
    return { restored: restored.state(), original: expected.state() };
  }
}

test("every moment that is restored is one that the cluster had", async () => {
  for (let seed = testSeed; seed < testSeed + SEEDS; seed++) {
    try {
      await runSeed(seed);
    } catch (error) {
      throw new Error(`CAIRN_SEED=${seed} repeats this: ${error}`, { cause: error });
    }
  }
});

async function runSeed(seed: number): Promise<void> {
  const cluster = new Cluster(seed);
  const { log, random } = cluster;
  for (let round = 0; round < ROUNDS; round++) await cluster.round();
  await cluster.end();
  const timelines = await log.files.timelines();
  expect(timelines).toHaveLength(1);
  expect(await verifyTimeline(log.files, timelines[0]!, () => {})).toEqual([]);
  const newest = await cluster.restore({ kind: "newest" });
  expect(newest.restored).toEqual(newest.original);
  const disk = new FaultDisk();
  const options = { disk, path: "db", timeline: "", onProgress: () => {} };
  const { mark } = await restoreDatabase(log.files, { ...options, moment: { kind: "newest" } });
  expect(mark.index).toBe(log.entries.length);
  const listing = await log.files.listing(timelines[0]!);
  const [{ mark: first }] = (await basesOf(log.files, timelines[0]!, listing)) as [Base];
  const restorable = log.moments.filter(({ wallMs, revision }) => {
    return wallMs >= first.wallMs && revision >= first.revision;
  });
  const certain = restorable.filter(({ wallMs }) => !cluster.isUncertain(wallMs));
  expect(certain.length).toBeGreaterThan(0);
  for (const candidates of [certain, certain, restorable, restorable]) {
    const { wallMs, revision } = random.pick(candidates);
    for (const moment of [
      { kind: "time", wallMs },
      { kind: "revision", revision },
    ] as const) {
      const result = await cluster.restore(moment).catch((error) => {
        const mayFail = moment.kind === "time" && cluster.isUncertain(wallMs);
        if (mayFail && error instanceof MissingMoment) return null;
        throw error;
      });
      if (result !== null) expect(result.restored).toEqual(result.original);
    }
  }
}

test("pruning removes timelines that ended before the kept time, and keeps one that grows", async () => {
  const cluster = new Cluster(testSeed);
  const { log, members } = cluster;
  cluster.store.faults = {};
  for (let round = 0; round < 5; round++) await cluster.round();
  await cluster.end();
  // The log went before it was archived, so another timeline begins.
  for (const entry of new RandomEntries(cluster.random, log.entries.length + 1).take(20))
    log.apply(entry);
  for (const member of members) Object.assign(member, { appliedIndex: log.entries.length });
  members[0]!.trimmedIndex = log.entries.length - 2;
  await log.advance(60_000);
  const timelines = await log.files.timelines();
  expect(timelines).toHaveLength(2);
  const prune = (cutoffMs: number) => pruneTimelines(log.files, cutoffMs);
  expect(await prune(log.moments[0]!.wallMs)).toBe(0);
  expect(await prune(log.clock.wallMs())).toBeGreaterThan(0);
  expect(await log.files.timelines()).toEqual([timelines[1]!]);
  const { restored, original } = await cluster.restore({ kind: "newest" });
  expect(restored).toEqual(original);
});

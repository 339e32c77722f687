// Random histories of promotions, rollbacks and removals. A restore must return what really served, or refuse.

import { expect } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import { decodeKeyValue } from "../../api/index.ts";
import { utf8Text } from "../../base/bytes.ts";
import type { Database } from "../../database/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { runs, testSeed } from "../../io/testing/test-seed.ts";
import { ArchiveFiles } from "../format/archive-files.ts";
import { ArchiveProblem } from "../format/archive-problem.ts";
import { currentName, timelineObject } from "../format/names.ts";
import { promoteTimeline } from "../promotion/promote.ts";
import { rollBack } from "../promotion/rollback.ts";
import { restoreDatabase } from "../restore/restore-database.ts";
import { verifyRecords } from "../restore/verify.ts";
import { pruneTimeline } from "../retention/prune-archive.ts";
import { TEST_TOOLS } from "../testing/archived-log.ts";
import { ScriptedCluster } from "../testing/scripted-cluster.ts";
import type { Moment } from "../timeline/find-moment.ts";
import { markCurrent, readCurrent, retireTimeline } from "./current-timeline.ts";
import { locateOwn } from "./locate-moment.ts";
import { ownTimelines } from "./own-timeline.ts";
import { readCatalog, surveyCatalog } from "./read-catalog.ts";

const { test } = long;

const OPERATOR = { id: "operator", host: "laptop", isSynced: false };
const SEEDS = runs(40);
const STEPS = 8;
const STEP_MS = 5000;
/** Steps after which every time and revision must still be restorable. */
const PLAIN = ["write", "rollback", "replace", "repromote", "idleCopy"] as const;
const ALL = [...PLAIN, "repromote", "recover", "drill", "gap", "prune", "prune", "rewind"] as const;

/** A state that clients have seen. Every write has its own key, so the last one names the state. */
interface Served {
  readonly wallMs: number;
  readonly timeline: string;
  readonly revision: number;
  readonly key: string;
  /** Whether the state began with a write, and not with a change of the timeline. */
  readonly isWrite: boolean;
  /** Whether the archive never had the state, or was rewound to before it. */
  isLost: boolean;
}

function lastKey(database: Database): string {
  let last = "";
  database.forEach("key", (_, value) => {
    last = utf8Text(decodeKeyValue(value).key) || last;
  });
  return last;
}

class World {
  #nowMs = 1_700_000_000_000;
  /** Timers fire at once, because no member waits for the lease that a promotion waits out. */
  readonly clock = {
    wallMs: () => this.#nowMs,
    monotonicMs: () => this.#nowMs,
    soon: queueMicrotask,
    setTimer: (_, fire) => {
      queueMicrotask(fire);
      return { cancel: () => {} };
    },
  };
  readonly store = new FaultStore(this.clock);
  readonly files = new ArchiveFiles(this.store, TEST_TOOLS, this.clock);
  readonly served: Served[] = [];
  /** For each timeline that began after a gap, the timelines that it continues. */
  readonly ancestors = new Map<string, string[]>();
  readonly #random: SeededRandom;
  readonly #former = new Set<string>();
  production = new ScriptedCluster(this.files);
  #keys = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  static async start(seed: number = 1) {
    const world = new World(seed);
    await world.files.prepare();
    await world.production.begin("first", true);
    await markCurrent(world.files, null, world.production.timeline);
    await world.write();
    await world.write();
    return world;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.uint32() % items.length]!;
  }

  /** Records the state of production, and lets it serve for a while. */
  #serve(isWrite: boolean, isLost = false) {
    const { timeline, machine } = this.production;
    machine.database.commitNow();
    const state = { timeline, revision: machine.store.revision(), key: lastKey(machine.database) };
    this.served.push({ ...state, wallMs: this.clock.wallMs(), isWrite, isLost });
    this.#nowMs += STEP_MS;
  }

  async write() {
    await this.production.put(`key ${++this.#keys}`);
    this.#serve(true);
  }

  async #restorePast() {
    const timelines = await this.files.timelines();
    const states = this.served.filter((each) => !each.isLost && timelines.includes(each.timeline));
    return this.pick(states);
  }

  async #copy(bump: boolean) {
    const { timeline, revision } = await this.#restorePast();
    const copy = await ScriptedCluster.restore(this.files, timeline, {
      kind: "revision",
      revision,
    });
    if (bump) copy.machine.store.raise(Math.max(...this.served.map((each) => each.revision)) + 1e9);
    return copy;
  }

  #switchTo(cluster: ScriptedCluster) {
    this.#former.add(this.production.timeline);
    this.production = cluster;
    this.#serve(false);
  }

  /** The new cluster serves before it is promoted. */
  async #takeOver(cluster: ScriptedCluster, hasChanges: boolean) {
    await cluster.begin("copy", hasChanges);
    this.#switchTo(cluster);
    await this.write();
    await promoteTimeline(this.files, OPERATOR, cluster.timeline);
    this.#nowMs += STEP_MS;
  }

  async replace() {
    await this.#takeOver(await this.#copy(true), false);
  }

  /** A recovery from quorum loss reuses revisions, even before its timeline begins. */
  async recover() {
    const cluster = await this.#copy(false);
    cluster.putLocally(`key ${++this.#keys}`);
    await this.#takeOver(cluster, true);
  }

  async rollback() {
    const { timeline, revision } = await this.#restorePast();
    const options = { ...restoreOptions({ kind: "revision", revision }), timeline };
    const rolledBack = await rollBack(this.files, OPERATOR, options);
    this.#switchTo(await ScriptedCluster.restore(this.files, rolledBack.timeline));
  }

  async repromote() {
    const names = (await this.files.timelines()).filter(
      (name) => this.#former.has(name) && name !== this.production.timeline,
    );
    if (names.length === 0) return;
    await this.promote(this.pick(names));
  }

  async promote(timeline: string) {
    await promoteTimeline(this.files, OPERATOR, timeline);
    this.#switchTo(await ScriptedCluster.restore(this.files, timeline));
  }

  async idleCopy() {
    const copy = await this.#copy(true);
    await copy.begin("copy", false);
    return copy;
  }

  async drill() {
    await (await this.idleCopy()).put("test");
    this.#nowMs += STEP_MS;
    await this.write();
  }

  async gap() {
    this.production.putLocally(`key ${++this.#keys}`);
    this.#serve(true, true);
    const parent = this.production.timeline;
    await this.production.begin("gap", true);
    this.ancestors.set(this.production.timeline, [parent, ...(this.ancestors.get(parent) ?? [])]);
    await retireTimeline(this.files, OPERATOR, parent, {
      successor: this.production.timeline,
      isPromotion: false,
    });
    await markCurrent(this.files, await readCurrent(this.files), this.production.timeline);
    this.#serve(false);
  }

  async prune() {
    const others = (await this.files.timelines()).filter(
      (name) => name !== this.production.timeline,
    );
    if (others.length > 0) await pruneTimeline(this.files, this.pick(others), this.clock.wallMs());
  }

  /** The store loses a change of the timeline, and the operator promotes the cluster's new timeline. */
  async rewind() {
    const { objects } = this.store;
    const [before, count] = [new Set(objects.keys()), this.served.length];
    await this[this.pick(["rollback", "replace", "write"] as const)]();
    for (const name of objects.keys()) if (!before.has(name)) objects.delete(name);
    for (const state of this.served.slice(count)) state.isLost = true;
    await this.#takeOver(this.production, true);
  }

  /** Returns the last key of the restored state. `isOwn` reads production's past, as `get --at` does. */
  async restore(moment: Moment, isOwn = false) {
    const options = restoreOptions(moment);
    try {
      const catalog = isOwn ? await surveyCatalog(this.files, await readCatalog(this.files)) : null;
      const own =
        catalog &&
        locateOwn(catalog, ownTimelines(catalog, 5n, this.production.timeline).lineage, moment);
      const restored = await restoreDatabase(this.files, {
        ...options,
        timeline: own?.timelines ?? "",
      });
      own?.confirm?.(restored);
      return { key: lastKey(openTestDatabase(options.disk)), isWarned: restored.caveat !== null };
    } catch (error) {
      if (!(error instanceof ArchiveProblem)) throw error;
      return error.message;
    }
  }
}

function restoreOptions(moment: Moment) {
  return {
    disk: new FaultDisk(),
    path: "db",
    moment,
    pageCacheBytes: 1 << 20,
    onProgress: () => {},
  };
}

const during = ({ wallMs }: Served): Moment => ({ kind: "time", wallMs: wallMs + STEP_MS / 2 });

async function checkHistory(seed: number, actions: readonly (typeof ALL)[number][]) {
  const world = await World.start(seed);
  const steps = Array.from({ length: STEPS }, () => world.pick(actions));
  for (const step of steps) {
    await world[step]();
    if (world.pick([true, true, false])) await world.write();
  }
  await checkRestores(world, steps, seed);
}

async function checkRestores(world: World, steps: readonly (typeof ALL)[number][], seed?: number) {
  const { served, production } = world;
  const lineage = [production.timeline, ...(world.ancestors.get(production.timeline) ?? [])];
  const wrong: string[] = [];
  const check = async (
    moment: Moment,
    right: readonly Served[],
    isPlain: boolean,
    isOwn = false,
  ) => {
    const result = await world.restore(moment, isOwn);
    const isRight =
      typeof result === "string"
        ? (!isPlain && /--timeline|it begins at|it ends at|has a gap/.test(result)) ||
          // A scripted copy continues the index of its original, which may look like writes that were not archived.
          (result.includes("gap between") &&
            right[0] === served.findLast(({ timeline }) => timeline === right[0]!.timeline))
        : // Of a state that the archive has lost, it can only say that it ends earlier.
          right.some(({ key, isLost }) => key === result.key || (isLost && result.isWarned));
    if (!isRight) wrong.push(JSON.stringify({ seed, steps, moment, isOwn, result, right }));
  };
  const isPlain = steps.every((step) => PLAIN.includes(step));
  await check({ kind: "newest" }, served.slice(-1), true);
  for (const [at, state] of served.entries()) {
    const later = served.slice(at).filter(({ isLost }) => !isLost);
    const isLatest =
      !state.isLost && later.every(({ timeline }) => timeline === production.timeline);
    // The end of a timeline that is promoted again does not show when its successor started to serve.
    const isSimple = isPlain && !steps.includes("repromote");
    await check(during(state), [state], isSimple || (isLatest && at === served.length - 1));
    await check(during(state), [state], isLatest, true);
    if (!state.isWrite || state.isLost) continue;
    // If a revision was reused, that of the current timeline counts, and otherwise the latest one.
    const same = served.filter(({ revision, isLost }) => revision === state.revision && !isLost);
    const current = same.filter(({ timeline }) => lineage.includes(timeline));
    await check(
      { kind: "revision", revision: state.revision },
      current.length > 0 ? current : same.slice(-1),
      isSimple || state.timeline === production.timeline,
    );
  }
  expect(wrong).toEqual([]);
  expect(await verifyRecords(world.files)).toEqual([]);
}

test("a restore returns what served at a time or a revision, or refuses", async () => {
  for (let seed = testSeed; seed < testSeed + SEEDS; seed++) await checkHistory(seed, ALL);
});

test("the timelines before and after a gap stay apart when they are promoted in turn", async () => {
  const world = await World.start();
  await world.gap();
  await world.write();
  const [before, after] = await world.files.timelines();
  for (const timeline of [before!, after!]) {
    await world.promote(timeline);
    await world.write();
  }
  await checkRestores(world, ["gap", "repromote", "repromote"]);
});

test("a restore does not refuse after rollbacks and promotions of restored clusters", async () => {
  const actions = PLAIN.filter((action) => action !== "repromote");
  for (let seed = testSeed; seed < testSeed + SEEDS / 4; seed++) await checkHistory(seed, actions);
});

test.each(["rollback", "replace"] as const)(
  "a timeline that is promoted again has no state for the time of a %s in between",
  async (change) => {
    const world = await World.start();
    await world[change]();
    await world.write();
    const [first, between] = [world.served[0]!, world.served.at(-1)!];
    await world.repromote();
    await world.write();
    expect(await world.restore(during(between))).toMatchObject({ key: between.key });
    expect(await world.restore(during(between), true)).toContain(`--timeline ${between.timeline}`);
    await world.prune();
    for (const isOwn of [false, true]) {
      expect(await world.restore(during(between), isOwn)).toMatch(/has been removed.*--timeline/);
      expect(await world.restore(during(first), isOwn)).toMatchObject({ key: first.key });
    }
    const { revision } = between;
    expect(await world.restore({ kind: "revision", revision })).toMatch(/skipped.*--timeline/);
  },
);

test.each([
  [
    "a corrupt earlier record",
    (objects) => objects.set(currentName(2), new Uint8Array(60)),
    "0002 is corrupt",
  ],
  ["a missing earlier record", (objects) => objects.delete(currentName(2)), "0002 is missing"],
  ["an interrupted switch", (objects) => objects.delete(currentName(3)), "was interrupted"],
  [
    "a missing first object",
    (objects, name) => objects.delete(timelineObject(name)),
    "0002 is missing",
  ],
  [
    "a missing base",
    (objects, name) =>
      objects.delete([...objects.keys()].find((each) => each.startsWith(`${name}/base/`))),
    "has no copy of the database",
  ],
])("verify reports %s", async (_, damage, problem) => {
  const world = await World.start();
  await world.rollback();
  const { timeline } = world.production;
  await world.replace();
  damage(world.store.objects, timeline);
  expect(await verifyRecords(world.files)).toEqual([expect.stringContaining(problem)]);
});

/** Replaces the origin of a timeline with that of release 0.2.0. */
async function forgetOrigin({ files, store }: World, timeline: string) {
  const begun = await files.timeline(timeline);
  store.objects.delete(timelineObject(timeline));
  await files.createTimeline(timeline, { ...begun, origin: "unknown" });
}

test.each([true, false])(
  "a revision that a timeline of release 0.2.0 also used is ambiguous (it was current: %p)",
  async (wasCurrent) => {
    const world = await World.start();
    const { files } = world;
    const { timeline: first, revision } = world.served.at(-1)!;
    await forgetOrigin(world, first);
    if (!wasCurrent) world.store.objects.delete(currentName(1));
    for (const bump of [0, 1e9]) {
      const cluster = await ScriptedCluster.restore(files, first, {
        kind: "revision",
        revision: revision - 1,
      });
      if (bump > 0) cluster.machine.store.raise(bump);
      await cluster.begin("copy", false);
      await cluster.put("other");
      await promoteTimeline(files, OPERATOR, cluster.timeline);
    }
    expect(await world.restore({ kind: "revision", revision })).toContain(`${first} may have used`);
  },
);

test("a revision before a gap in an archive of release 0.2.0 is not ambiguous", async () => {
  const world = await World.start();
  const { revision, key } = world.served[0]!;
  await world.gap();
  for (const timeline of await world.files.timelines()) await forgetOrigin(world, timeline);
  expect(await world.restore({ kind: "revision", revision })).toMatchObject({ key });
});

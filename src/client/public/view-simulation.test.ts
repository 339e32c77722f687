// Compares views with a model of the cluster, under random writes and faults in simulated time.
import { expect, spyOn, test } from "bun:test";
import { latin1Text } from "../../base/bytes.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { runs, testSeed } from "../../io/testing/test-seed.ts";
import { EtcdClient } from "../index.ts";
import { ModelCluster } from "../testing/model-cluster.ts";
import { Kv } from "./index.ts";

const SEEDS = runs(30);
const STEPS = 500;
const KEYS = 12;
const MAX_AGE_MS = 15_000;

const validate = (value) => (value >= 0 ? { value } : { issues: [{ message: "it is negative" }] });
const schema = { "~standard": { version: 1, validate } };

class Simulation {
  counts;
  violations = [];
  /** The states that the prefix has had, each with the time until which it lasted. */
  states = [];
  /** All valid values that were written, by the key and the revision that created it. */
  written = new Set();
  snapshots = [];
  #lastValue = 0;

  constructor(seed, counts) {
    this.counts = counts;
    this.random = new SeededRandom(seed);
    this.cluster = new ModelCluster(this.random);
    this.kv = new Kv(new EtcdClient(this.cluster));
    this.#noteState();
  }

  get nowMs() {
    return this.cluster.clock.monotonicMs();
  }

  #count(name) {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }

  #noteState() {
    const { revision, revisions } = this.cluster;
    const kvs = [...revisions[revision].keys].filter(([name]) => name.startsWith("p/"));
    const rows = kvs.map(([name, kv]) => ({
      key: name.slice(2),
      value: Number(latin1Text(kv.value)),
      created: kv.create_revision,
    }));
    for (const row of rows) if (row.value >= 0) this.written.add(Object.values(row).join());
    if (this.states.length > 0) this.states.at(-1).untilMs = this.nowMs;
    this.states.push({ revision, rows, untilMs: Number.POSITIVE_INFINITY });
  }

  #write(changes) {
    this.cluster.write(changes);
    this.#noteState();
  }

  #transaction() {
    const { random } = this;
    const changes = {};
    for (let left = 1 + random.below(5); left > 0; left--) {
      const value = String(++this.#lastValue * (random.chance(0.15) ? -1 : 1));
      changes[`p/${random.below(KEYS)}`] = random.chance(0.35) ? null : value;
    }
    this.#write(changes);
  }

  /** Checks that the view shows a state that has existed at its revision, and not one before `states[oldest]`. */
  #check(observer, oldest = 0) {
    const { view } = observer;
    const [values, invalid] = [view.snapshot(), view.invalid];
    const isShown = ({ key, value, created }) => {
      if (value >= 0) return view.get(key) === value && values.has(key) && !invalid.has(key);
      const kept = view.get(key);
      return invalid.has(key) && (!kept || this.written.has([key, kept, created].join()));
    };
    const size = new Set([...values.keys(), ...invalid.keys()]).size;
    const index = this.states.findLastIndex(
      ({ revision, rows }) =>
        revision === view.revision && rows.length === size && rows.every(isShown),
    );
    const fail = (text) =>
      this.violations.push(`${text}: ${view.revision} ${[...values].join(" ")}`);
    this.#count("states");
    if (index < 0) return fail("the state has never existed");
    if (index < oldest) fail("sync has missed a write");
    if (view.revision < observer.revision && !this.wasRewound) fail("the view went back");
    observer.revision = view.revision;
    if (view.stale) this.#count("stale states");
    else if (this.states[index].untilMs < this.nowMs - MAX_AGE_MS) fail("it is old, but not stale");
    if (String([...values]) !== String([...observer.values])) fail("a change was not announced");
  }

  async #observe() {
    const errors = [];
    const onError = (error) =>
      error.message.includes("stale") ? observer.staleReports++ : errors.push(error);
    const view = await this.kv.view("p/", { schema, onError });
    const observer = { view, errors, values: view.snapshot(), revision: 0, staleReports: 0 };
    view.subscribe((keys) => {
      const values = view.snapshot();
      const others = (map) => String([...map].filter(([key]) => !keys.includes(key)));
      if (others(values) !== others(observer.values)) this.violations.push("a key was not named");
      observer.values = values;
      if (keys.length === 0 && !view.stale) observer.staleReports = 0;
      this.#check(observer);
    });
    return observer;
  }

  #sync(observer) {
    const oldest = this.states.length - 1;
    const onSuccess = () => {
      this.#count("syncs");
      this.#check(observer, oldest);
    };
    observer.view.sync().then(onSuccess, (error) => {
      if (!["TIMEOUT", "DENIED", "CANCELED", "COMPACTED"].includes(error.code))
        this.violations.push(error);
    });
  }

  /** The cluster is down meanwhile, and returns with other writes that may pass the revisions of the views. */
  async #restoreOffline() {
    const { cluster, random } = this;
    const { revision, isDown } = cluster;
    cluster.isDown = true;
    cluster.loseMembers();
    // The procedure takes longer than a list waits for its next page.
    await cluster.rest(25_000);
    cluster.restoreOffline(Math.max(1, revision - 1 - random.below(6)));
    this.wasRewound = true;
    if (random.chance(0.2)) cluster.clusterId++;
    this.#noteState();
    // With no other put than these, the last one differs between the two histories at each revision.
    while (cluster.revision < revision + 1) {
      this.#write({ [`p/${random.below(KEYS)}`]: String(++this.#lastValue) });
    }
    cluster.isDown = isDown;
  }

  async run() {
    const { cluster, random } = this;
    const observers = await cluster.complete(Promise.all([this.#observe(), this.#observe()]));
    const actions = [
      [30, "transactions", () => this.#transaction()],
      [10, "other writes", () => this.#write({ other: "" })],
      [12, "calls of sync", () => this.#sync(random.pick(observers))],
      [4, "compactions", () => cluster.compact(cluster.revision - random.below(3))],
      [3, "lost members", () => cluster.loseMembers(random.below(3))],
      [2, "stalled watches", () => cluster.stallWatches()],
      [2, "snapshots", () => this.snapshots.push(cluster.revisions.at(-1))],
      [2, "delays", () => (cluster.delayMsMax = random.pick([1, 20, 400]))],
      [2, "outages", () => (cluster.isDown = !cluster.isDown && random.chance(0.7))],
      [1, "revocations", () => (cluster.isDenied = !cluster.isDenied && random.chance(0.3))],
      [1, "freezes", () => cluster.clock.stand(random.below(40_000))],
      [2, "live restores", () => this.#restoreLive()],
      [1, "offline restores", () => this.#restoreOffline()],
    ].flatMap(([weight, ...action]) => Array(weight).fill(action));
    for (let step = 0; step < STEPS; step++) {
      const [name, act] = random.pick(actions);
      this.#count(name);
      await act();
      for (const observer of observers) this.#check(observer);
      if (random.chance(0.6))
        await cluster.rest(random.pick([1, 10, 100, 1000, 6000]) * random.next());
      for (const observer of observers) {
        const { view, errors } = observer;
        view.snapshot();
        await null;
        if (view.stale && observer.staleReports === 0)
          this.violations.push("staleness was not reported");
        const isReported = (key) => errors.some(({ message }) => message.includes(`"${key}"`));
        if (![...view.invalid.keys()].every(isReported))
          this.violations.push("a value was not reported");
      }
    }
    // Without faults, the views catch up by themselves.
    Object.assign(cluster, { isDown: false, isDenied: false });
    await cluster.rest(30_000);
    for (const observer of observers) {
      this.#check(observer, this.states.length - 1);
      if (observer.view.stale) this.violations.push("the view has stayed stale");
    }
    await this.kv.close();
    await cluster.rest(11_000);
    if (cluster.clock.pendingCount + cluster.watches.size > 0) this.violations.push("it runs on");
    return this.violations;
  }

  #restoreLive() {
    if (this.snapshots.length === 0) return;
    this.cluster.restoreLive(this.random.pick(this.snapshots));
    this.#noteState();
  }
}

test("views show only states that have existed, and say when those are old", async () => {
  const counts = {};
  for (let seed = testSeed; seed < testSeed + SEEDS; seed++) {
    const backoffs = new SeededRandom(seed);
    using _random = spyOn(Math, "random").mockImplementation(() => backoffs.next());
    const violations = await new Simulation(seed, counts).run();
    expect(violations.slice(0, 3), `CAIRN_SEED=${seed}`).toEqual([]);
  }
  for (const name of ["syncs", "stale states", "live restores", "offline restores"]) {
    expect(counts[name], name).toBeGreaterThan(SEEDS);
  }
});

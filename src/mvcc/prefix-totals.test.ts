import { expect, test } from "bun:test";
import { concatBytes, prefixRangeEnd, utf8, utf8Text } from "../base/bytes.ts";
import { openTestDatabase } from "../database/testing/open-test-database.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { SeededRandom } from "../io/testing/seeded-random.ts";
import { forEachSeed, runs } from "../io/testing/test-seed.ts";
import { runPaced, stepsOf, withBudget } from "../io/testing/with-budget.ts";
import { KeyIndex } from "./key-index/index.ts";
import { PrefixTotals } from "./prefix-totals.ts";
import { RecordReader } from "./record.ts";
import { StoreLoader } from "./restore.ts";
import { Store } from "./store.ts";
import { checkpointSource } from "./testing/checkpoint-bytes.ts";
import { newTestStore, numbered } from "./testing/test-store.ts";

const PREFIXES = ["/", "/a", "/a/", "/a/x", "/b/", "/b/\xff", "0"].map(utf8);
const KEYS = ["/a", "/a/", "/a/x", "/a/x/1", "/a/y", "/ab", "/b", "/b/1", "/b/\xff1", "/c", "0"];
const OPEN_END = Uint8Array.of(0);

/** Reads every record under a prefix: slow, and plainly right. */
function recount(store: Store, prefix: Uint8Array): number {
  const reader = new RecordReader();
  let bytes = 0;
  for (const record of store.range(prefix, prefixRangeEnd(prefix), {
    revision: 0,
    limit: 0,
    countOnly: false,
    keysOnly: false,
  }).kvs) {
    expect(reader.read(record)).toBe(true);
    bytes += reader.keyEnd - reader.keyStart + reader.valueEnd - reader.valueStart;
  }
  return bytes;
}

class World {
  readonly random: SeededRandom;
  readonly disk = new FaultDisk();
  database = openTestDatabase(this.disk);
  store = this.#open();
  checkpoint: Uint8Array = new Uint8Array(0);
  prefixes: Uint8Array[] = [];

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
  }

  #open(): Store {
    return Store.open({ database: this.database, onChanges() {} });
  }

  change(): void {
    const { random } = this;
    const transaction = this.store.beginTransaction();
    for (let count = 1 + random.below(3); count > 0; count--) {
      const key = utf8(KEYS[random.below(KEYS.length)]!);
      if (random.chance(0.6)) {
        const lease = random.chance(0.2) ? 7n : 0n;
        transaction.put(key, new Uint8Array(random.below(300)), lease);
      } else {
        const end = random.chance(0.3) ? prefixRangeEnd(key) : new Uint8Array(0);
        transaction.deleteRange(key, end);
      }
    }
    transaction.end();
  }

  choosePrefixes(): void {
    this.prefixes = PREFIXES.filter(() => this.random.chance(0.5));
    this.store.totals().setPrefixes(this.prefixes);
  }

  compact(): void {
    this.store.scheduleCompaction(this.store.revision());
    while (this.store.isCompacting()) {
      this.store.compactionStep(10);
      this.database.commitNow();
    }
  }

  /** Changes go on while the checkpoint is written, or what changed is appended to it. */
  writeCheckpoint(): void {
    this.database.commitNow();
    const last = this.store.checkpointRevision();
    const since = last >= this.store.compactRevision() ? last : 0;
    const parts: Uint8Array[] = since > 0 ? [this.checkpoint] : [];
    const sink = { write: (bytes: Uint8Array) => parts.push(bytes.slice()) };
    const writer = this.store.beginCheckpoint(sink, since);
    while (withBudget(2, () => writer.step()) !== "done") this.change();
    this.checkpoint = concatBytes(parts);
  }

  /** In good order, or by a power cut that takes back what came after the last commit. */
  restart(): void {
    if (this.random.chance(0.5)) {
      this.database.commitNow();
      this.database.close();
    } else {
      this.disk.crash(this.random.uint32());
    }
    this.database = openTestDatabase(this.disk);
    const { database } = this;
    const checkpoint = checkpointSource(this.checkpoint);
    this.store = Store.open({ database, checkpoint, onChanges() {} });
    this.store.totals().setPrefixes(this.prefixes);
  }

  /** Replaces the store's state, like a received snapshot. */
  replace(): void {
    const loader = new StoreLoader({ database: this.database });
    while (!withBudget(3, () => loader.step()));
    this.store.replaceBy(loader);
  }

  step(): void {
    const choice = this.random.below(100);
    if (choice < 4) this.choosePrefixes();
    else if (choice < 6) this.writeCheckpoint();
    else if (choice < 8) this.restart();
    else if (choice < 10) this.replace();
    else if (choice < 12) this.compact();
    else if (choice < 40) withBudget(1 + this.random.below(4), () => this.store.countStep());
    else this.change();
  }

  check(): void {
    while (!withBudget(3, () => this.store.countStep()));
    for (const prefix of this.prefixes) {
      const total = this.store.totals().get(prefix)!;
      expect([utf8Text(prefix), total.bytes]).toEqual([
        utf8Text(prefix),
        recount(this.store, prefix),
      ]);
    }
  }
}

test("totals are what a recount finds, through all that changes, loads or replaces a store", () => {
  forEachSeed(runs(12), (seed) => {
    const world = new World(seed);
    for (let i = 0; i < 400; i++) {
      world.step();
      if (i % 20 === 0) world.check();
    }
    world.check();
  });
});

test("find gives the longest prefix of a key, and then the shorter ones", () => {
  const totals = new PrefixTotals();
  expect(totals.find(utf8("/a"))).toBeNull();
  totals.setPrefixes(PREFIXES.toReversed());
  const around = (key: string) => {
    const found: string[] = [];
    for (let total = totals.find(utf8(key)); total !== null; total = total.outer) {
      found.push(utf8Text(total.prefix));
    }
    return found;
  };
  expect(around("/a/x/1")).toEqual(["/a/x", "/a/", "/a", "/"]);
  expect(around("/a/y")).toEqual(["/a/", "/a", "/"]);
  expect(around("/b")).toEqual(["/"]);
  expect(around("/b/z")).toEqual(["/b/", "/"]);
  expect(around("1")).toEqual([]);
  expect(around("!")).toEqual([]);
});

test("a prefix that is named again keeps its total", () => {
  const index = new KeyIndex({ hashSeed: 1 });
  const totals = new PrefixTotals();
  totals.setPrefixes([utf8("/a/")]);
  expect(withBudget(10, () => totals.countStep(index))).toBe(true);
  totals.note(utf8("/a/b"), 5, 2);
  totals.setPrefixes([utf8("/"), utf8("/a/")]);
  expect(totals.get(utf8("/a/"))!.bytes).toBe(5);
  expect(totals.get(utf8("/"))!.isCounted()).toBe(false);
  expect(totals.find(OPEN_END)).toBeNull();
});

test("keys are counted in steps, and the settled total leaves out an open transaction", () => {
  const { store, put, replace } = newTestStore();
  const totals = store.totals();
  put(numbered(500), 5);
  const addEmpty = () => totals.setPrefixes([utf8("k"), utf8("z")]);
  totals.setPrefixes([]);
  expect([totals.isOn, totals.isCounted]).toEqual([false, true]);
  for (const restart of [() => totals.setPrefixes([utf8("k")]), addEmpty, replace]) {
    restart();
    expect(totals.isCounted).toBe(false);
    expect(withBudget(0, () => store.countStep())).toBe(restart === addEmpty);
    expect(totals.list()[0].bytes).toBeWithin(10, restart === addEmpty ? 5004 : 12);
    put(numbered(3), 6);
    runPaced(
      stepsOf(() => store.countStep()),
      16,
      20,
    );
    expect([totals.isCounted, totals.list()[0].bytes]).toEqual([true, 5003]);
  }
  totals.setPrefixes([utf8("k")]);
  expect(totals.isCounted).toBe(true);
  put("k", 6);
  const transaction = store.beginTransaction();
  transaction.deleteRange(utf8("k1498"), OPEN_END);
  const settledBytes = () => totals.list()[0].settledBytes(store.revision());
  expect(settledBytes()).toBe(5010);
  transaction.end();
  expect(settledBytes()).toBe(4990);
});

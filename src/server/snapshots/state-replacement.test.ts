// Tests that a received snapshot replaces the state of a running member: nothing of the old state
// is left, long work in progress ends correctly, and watchers get every change exactly once
// (etcd#14571).

import { expect, test } from "bun:test";
import { encodeDeleteRangeRequest, encodePutRequest } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { Database, type DatabaseSnapshot, type Defragmentation } from "../../database/index.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { forEachSeed, runs } from "../../io/testing/test-seed.ts";
import { withBudget } from "../../io/testing/with-budget.ts";
import {
  type CheckpointSink,
  type CheckpointWriter,
  type KeyValueHash,
  KeyValueHashTask,
  Store,
} from "../../mvcc/index.ts";
import { PLAIN_WATCH } from "../../mvcc/testing/watch-model.ts";
import type { EventSelection, Watcher, WatcherSet, WatchSink } from "../../mvcc/watch/index.ts";
import { CommandKind, type LogEntry } from "../../state/machine/index.ts";
import { commandOf } from "../../state/machine/testing/machine-fixture.ts";
import { RandomEntries } from "../testing/random-entries.ts";
import { StateFixture } from "./testing/state-fixture.ts";

const RUNS = Number(process.env.CAIRN_MODEL_RUNS ?? runs(60));
const EVERYTHING = new Uint8Array([0]);

function newFixture(): StateFixture {
  const disk = new FaultDisk();
  disk.makeDirectory("/data");
  return new StateFixture(disk);
}

/** A watcher of all keys, with all events that it received. */
class Watch implements WatchSink {
  writable = true;
  readonly startRevision: number;
  readonly events: string[] = [];
  isCompacted = false;
  readonly stream: WatcherSet;

  constructor(fixture: StateFixture, startRevision: number) {
    const { hub } = fixture.state;
    this.startRevision = startRevision === 0 ? fixture.state.store.revision() + 1 : startRevision;
    this.stream = hub.openSet(this);
    this.stream.create({
      ...PLAIN_WATCH,
      key: EVERYTHING,
      rangeEnd: EVERYTHING,
      startRevision,
    });
  }

  deliver(_watcher: Watcher, { fields }: EventSelection): void {
    for (const field of fields) this.events.push(Buffer.from(field).toString("latin1"));
  }

  compacted(): void {
    this.isCompacted = true;
  }
}

/** Returns every event of a log by revision, as a watcher from the beginning receives them. */
function allEvents(entries: readonly LogEntry[]): { revision: number; event: string }[] {
  const fixture = newFixture();
  const watch = new Watch(fixture, 0);
  const events: { revision: number; event: string }[] = [];
  for (const entry of entries) {
    fixture.apply(entry);
    for (const event of watch.events.splice(0)) {
      events.push({ revision: fixture.state.store.revision(), event });
    }
  }
  return events;
}

/** Long work that is in progress on the follower when the snapshot arrives. */
class LongWork {
  readonly #fixture: StateFixture;
  readonly #random: SeededRandom;
  readonly #hashing: KeyValueHashTask | null;
  readonly #snapshot: DatabaseSnapshot;
  readonly #rows: string[];
  readonly #checkpoint: CheckpointWriter;
  readonly #defragmentation: Defragmentation;
  #isWritten = false;

  constructor(fixture: StateFixture, random: SeededRandom) {
    const { store, storage } = fixture.state;
    const { database } = storage;
    this.#fixture = fixture;
    this.#random = random;
    const sink: CheckpointSink = { write() {} };
    this.#checkpoint = store.beginCheckpoint(sink);
    if (random.chance(0.7)) this.#stepCheckpoint();
    const hashing = store.beginHash(0);
    const isTask = hashing instanceof KeyValueHashTask;
    const isOver = isTask && random.chance(0.5) && withBudget(2, () => hashing.step()) !== false;
    this.#hashing = isTask && !isOver ? hashing : null;
    this.#snapshot = database.openSnapshot();
    this.#rows = rowsOf(this.#snapshot);
    this.#defragmentation = database.beginDefragmentation();
    if (random.chance(0.5)) store.compactionStep(2);
  }

  step(): void {
    const { store } = this.#fixture.state;
    const choice = this.#random.below(5);
    if (choice === 0) this.#defragmentation.step();
    else if (choice === 1) store.compactionStep(1);
    else if (choice === 2) this.#stepCheckpoint();
    else if (choice === 3) this.#fixture.state.storage.database.commit();
  }

  #stepCheckpoint(): void {
    if (this.#isWritten) return;
    const progress = withBudget(1, () => this.#checkpoint.step());
    this.#isWritten = progress === "outdated" || progress === "done";
  }

  /**
   * Finishes the work after the state was replaced, and checks that its result is right for the
   * state in which it began.
   */
  end(hashIsRight: (hash: KeyValueHash) => void): void {
    expect(rowsOf(this.#snapshot)).toEqual(this.#rows);
    this.#snapshot.close();
    if (!this.#isWritten) expect(withBudget(1, () => this.#checkpoint.step())).toBe("outdated");
    const hashing = this.#hashing;
    if (hashing === null) return;
    for (let i = 0; i < 10_000; i++) {
      const done = withBudget(1, () => hashing.step());
      if (done === true) hashIsRight(hashing.result());
      if (done !== false) return;
      this.#fixture.settle();
    }
    throw new Error("the hash does not end");
  }
}

function rowsOf(snapshot: DatabaseSnapshot): string[] {
  const rows = snapshot.rows(0, 0);
  const out: string[] = [];
  while (rows.next()) out.push(Buffer.concat([rows.key(), rows.value()]).toString("hex"));
  return out;
}

/**
 * Compares a hash with that of a state that got the same entries one by one and was compacted to
 * the same revision.
 */
function checkHash(entries: readonly LogEntry[], found: KeyValueHash): void {
  const fixture = newFixture();
  const { store } = fixture.state;
  for (const entry of entries) {
    fixture.apply(entry);
    const { revision, compactRevision } = {
      revision: store.revision(),
      compactRevision: store.compactRevision(),
    };
    if (revision >= found.hashRevision && compactRevision === found.compactRevision) break;
  }
  const hashing = store.beginHash(found.hashRevision);
  if (!(hashing instanceof KeyValueHashTask)) throw new Error("the state has it at hand");
  while (withBudget(100, () => hashing.step()) === false) fixture.settle();
  expect(found).toEqual(hashing.result());
}

function expectSameIndex(fixture: StateFixture): void {
  const { storage, store } = fixture.state;
  const copy = new FaultDisk();
  const snapshot = storage.database.openSnapshot();
  const bytes = new Uint8Array(snapshot.totalBytes);
  snapshot.readAt(0, bytes);
  snapshot.close();
  const file = copy.open("db", { create: true });
  file.writeAt(bytes, 0, bytes.length, 0);
  const database = Database.open({ file, pageCacheBytes: 1 << 20, onFailure: () => {} });
  const opened = Store.open({ database, onChanges: () => {} });
  expect(store.indexSize()).toEqual(opened.indexSize());
  expect(store.keyCount()).toBe(opened.keyCount());
  expect(store.isCompacting()).toBe(opened.isCompacting());
}

function sweep(fixture: StateFixture): void {
  const { store } = fixture.state;
  while (store.isCompacting()) {
    store.compactionStep(10);
    fixture.settle();
  }
}

function scenario(seed: number): void {
  const random = new SeededRandom(seed);
  const entries = new RandomEntries(random, 2).take(30 + random.below(50));
  const before = random.below(entries.length - 1);
  const until = before + 1 + random.below(entries.length - before - 1);
  const leader = newFixture();
  const follower = newFixture();
  follower.disk.syncMode = "step";
  const watches: Watch[] = [];
  for (const entry of entries.slice(0, until)) {
    leader.apply(entry);
    if (random.chance(0.3)) sweep(leader);
  }
  for (const entry of entries.slice(0, before)) {
    follower.apply(entry);
    if (random.chance(0.1)) watches.push(new Watch(follower, random.below(30)));
    if (random.chance(0.2)) follower.state.hub.pump(5);
    if (random.chance(0.1)) follower.commit();
  }
  for (const watch of watches) watch.writable = random.chance(0.8);
  // The old state's lease times, which run while a member leads, must not continue in the new
  // state.
  if (random.chance(0.3))
    follower.state.lessor.promote({ monotonicMs: () => 0, expiredUpToMs: () => 0 }, 0);
  follower.commit();
  const work = new LongWork(follower, random);
  const sent = leader.send();
  let isInstalled = false;
  follower.deliver = (message) => {
    follower.install(message.snapshot, () => {
      isInstalled = true;
    });
    return true;
  };
  follower.receive(sent);
  for (let turns = 0; !isInstalled; turns++) {
    expect(turns).toBeLessThan(10_000);
    work.step();
    if (random.chance(0.5)) follower.disk.step();
    else follower.clock.runNext(follower.clock.monotonicMs());
    if (random.chance(0.1)) follower.state.hub.pump(3);
  }
  expect(follower.view()).toEqual(leader.view());
  expect(follower.state.lessor.isPrimary()).toBe(false);
  expectSameIndex(follower);
  work.end((hash) => checkHash(entries, hash));
  for (const entry of entries.slice(until)) {
    leader.apply(entry);
    follower.apply(entry);
    if (random.chance(0.3)) follower.commit();
  }
  // Revisions that watchers have not been told yet pin their history.
  while (follower.state.hub.pump());
  sweep(follower);
  expect(follower.view()).toEqual(leader.view());
  checkWatches(follower, watches, allEvents(entries));
  expect(follower.disk.list("/data/member/snap")).toEqual(["db"]);
  follower.commit();
  expect(follower.state.storage.database.openReadTransactions()).toBe(0);
}

function checkWatches(
  follower: StateFixture,
  watches: readonly Watch[],
  events: readonly { revision: number; event: string }[],
): void {
  for (const watch of watches) {
    watch.writable = true;
    watch.stream.drained();
  }
  while (follower.state.hub.pump(1000));
  for (const { startRevision, events: told, isCompacted } of watches) {
    const wanted = events.filter(({ revision }) => revision >= startRevision);
    const texts = wanted.map(({ event }) => event);
    if (isCompacted) expect(told).toEqual(texts.slice(0, told.length));
    else expect(told).toEqual(texts);
  }
}

test("a replaced state is the leader's, and whatever ran meanwhile ends well", () => {
  forEachSeed(RUNS, scenario);
});

test("etcd#18055: two snapshots in a short time do not lose each other's file", () => {
  const leader = newFixture();
  const follower = newFixture();
  const entries = new RandomEntries(new SeededRandom(5), 2).take(60);
  const sent = [30, 60].map((until) => {
    for (const entry of entries.slice(0, until)) leader.apply(entry);
    return leader.send();
  });
  // Raft accepts both snapshots before the loop installs the first.
  for (const [i, each] of sent.entries()) {
    const answer = follower.receive(each, `${i}`);
    follower.settle();
    expect(answer.accepted).toBe(true);
  }
  const installed: number[] = [];
  for (const { message } of sent) {
    follower.install(message.snapshot, () => installed.push(message.snapshot.index));
  }
  follower.settle();
  expect(installed).toEqual(sent.map(({ message }) => message.snapshot.index));
  expect(follower.view()).toEqual(leader.view());
  expect(follower.disk.list("/data/member/snap")).toEqual(["db"]);
});

test("a snapshot that comes while the one before is told installed is installed once", () => {
  const leader = newFixture();
  const follower = newFixture();
  const entries = new RandomEntries(new SeededRandom(6), 2).take(90);
  const sent = [30, 60, 90].map((until) => {
    for (const entry of entries.slice(0, until)) leader.apply(entry);
    return leader.send();
  });
  for (const [i, each] of sent.entries()) {
    follower.receive(each, `${i}`);
    follower.settle();
  }
  const installed: number[] = [];
  const installFrom = (place: number): void => {
    const mark = sent[place]?.message.snapshot;
    if (mark === undefined) return;
    // The log may finish its sync within the call that requests it.
    follower.replacement.install(mark, () => {
      installed.push(mark.index);
      installFrom(place + 1);
    });
  };
  installFrom(0);
  follower.settle();
  expect(installed).toEqual(sent.map(({ message }) => message.snapshot.index));
  expect(follower.view()).toEqual(leader.view());
});

test("a snapshot overtakes an entry that is half applied and partly spilled", () => {
  const [leader, follower] = [newFixture(), newFixture()];
  const entries: LogEntry[] = [];
  const add = (kind, encode, request) => {
    const index = (entries.at(-1)?.index ?? leader.state.stateMachine.appliedIndex()) + 1;
    entries.push({ term: 2, index, kind: 0, data: commandOf(kind, 0, encode, request) });
    return entries.at(-1)!;
  };
  const put = (i: number) => add(CommandKind.put, encodePutRequest, { key: utf8(`k${i}`) });
  for (let i = 0; i < 20; i++) follower.apply(put(i));
  const all = { key: EVERYTHING, range_end: EVERYTHING };
  const deletion = add(CommandKind.deleteRange, encodeDeleteRangeRequest, all);
  put(1);
  for (const entry of entries) leader.apply(entry);
  const { stateMachine, store, storage } = follower.state;
  while (store.isSettled()) {
    const nothing = () => {};
    expect(withBudget(0, () => stateMachine.apply(deletion, nothing, nothing))).toBe(false);
  }
  storage.database.spill(() => {});
  let isCommitted = false;
  storage.database.commit(() => {
    isCommitted = true;
  });
  const pin = store.pinHistory();
  const sent = leader.send();
  follower.receive(sent);
  follower.settle();
  follower.install(sent.message.snapshot, () => {});
  follower.settle();
  expect([store.isSettled(), isCommitted, pin.isLost()]).toEqual([true, true, true]);
  pin.release();
  const next = put(2);
  leader.apply(next);
  follower.apply(next);
  expect(follower.view()).toEqual(leader.view());
});

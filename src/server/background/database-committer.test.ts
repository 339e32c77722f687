import { expect, test } from "bun:test";
import { encodeTxnRequest, MemberInstruments } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { Background } from "../../io/index.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { CommandKind } from "../../state/machine/index.ts";
import { commandOf, MachineFixture } from "../../state/machine/testing/machine-fixture.ts";
import { ApplyQueue } from "../replication/apply-queue.ts";
import { DatabaseCommitter } from "./database-committer.ts";

function setup(writesMax = 100, bytesMax = 1000, smallBatchGapMs = 0) {
  const disk = new FaultDisk();
  const clock = new SimClock();
  const database = openTestDatabase(disk);
  const instruments = new MemberInstruments();
  const options = { intervalMs: 100, writesMax, bytesMax, smallBatchGapMs };
  const committer = new DatabaseCommitter(database, clock, instruments, options);
  const write = (count = 1) => {
    for (let i = 0; i < count; i++) database.put("lease", utf8(`${i}`), utf8("v"));
    committer.onApplied();
  };
  const operationsOf = (act: () => void) => {
    const before = disk.operationCount;
    act();
    return disk.operationCount - before;
  };
  return { disk, clock, database, committer, write, operationsOf };
}

test("DatabaseCommitter commits a while after the first write, not after the last", () => {
  const { clock, database, write } = setup();
  write();
  clock.advance(60);
  write();
  clock.advance(39);
  expect(database.pendingWrites()).toBe(2);
  clock.advance(1);
  expect(database.pendingWrites()).toBe(0);
});

test("DatabaseCommitter commits a large batch at once, and still accepts writes during that commit", () => {
  const { database, committer } = setup(100, 64 << 20);
  for (const revision of [2, 3]) {
    database.appendRevision(revision, 0, false, new Uint8Array(4 << 20));
    committer.onApplied();
    expect([database.isCommitting(), committer.hasRoom()]).toEqual([true, true]);
  }
});

test("DatabaseCommitter keeps a gap between small commits, but not before the first one", () => {
  const { clock, database, write } = setup(100, 1e7, 1000);
  write();
  clock.advance(100);
  expect(database.pendingWrites()).toBe(0);
  write();
  clock.advance(999);
  expect(database.pendingWrites()).toBe(1);
  clock.advance(1);
  expect(database.pendingWrites()).toBe(0);
});

test("DatabaseCommitter commits a postponed batch after the interval once it has grown large", () => {
  const { clock, database, write } = setup(100, 1e7, 1000);
  write();
  clock.advance(100);
  write();
  clock.advance(200);
  database.pendingBytes = () => 1024 * 1024;
  write();
  clock.advance(99);
  write();
  expect(database.pendingWrites()).toBeGreaterThan(0);
  clock.advance(1);
  expect(database.pendingWrites()).toBe(0);
});

test("DatabaseCommitter commits at once when the batch is full", () => {
  const { database, write } = setup(10);
  write(9);
  expect(database.pendingWrites()).toBe(9);
  write(1);
  expect(database.pendingWrites()).toBe(0);
});

test("DatabaseCommitter writes nothing while nothing is written", () => {
  const { clock, committer, write, operationsOf } = setup();
  write();
  clock.advance(200);
  const idle = operationsOf(() => {
    for (let i = 0; i < 100; i++) {
      committer.onApplied();
      clock.advance(1000);
    }
  });
  expect(idle).toBe(0);
  committer.onApplied();
  expect(clock.runNext(Number.MAX_SAFE_INTEGER)).toBe(false);
});

test("DatabaseCommitter tells when what was written is durable, also when that is at once", () => {
  const { disk, committer, write } = setup();
  let done = 0;
  committer.commit(() => done++);
  expect(done).toBe(1);
  disk.syncMode = "step";
  write();
  committer.commit(() => done++);
  expect(done).toBe(1);
  write();
  committer.commit(() => done++);
  while (done < 2) expect(disk.step()).toBe(true);
  expect(done).toBe(2);
  while (disk.step());
  expect(done).toBe(3);
});

test("DatabaseCommitter commits nothing by itself after a stop", () => {
  const { clock, database, committer, write } = setup();
  write();
  committer.stop();
  clock.advance(1000);
  write();
  clock.advance(1000);
  expect(database.pendingWrites()).toBe(2);
});

test("DatabaseCommitter has no room for more than one full batch while another is written", () => {
  const { clock, database, committer } = setup(100, 1_000_000);
  let revision = 0;
  const append = (bytes: number) => {
    database.appendRevision(++revision, 0, false, new Uint8Array(bytes));
    committer.onApplied();
  };
  append(999_999);
  expect(database.isCommitting()).toBe(false);
  append(1);
  expect(database.isCommitting()).toBe(true);
  expect(committer.hasRoom()).toBe(true);
  append(999_999);
  expect(committer.hasRoom()).toBe(true);
  append(1);
  expect(committer.hasRoom()).toBe(false);
  clock.advance(1);
  expect(committer.hasRoom()).toBe(true);
  expect(database.getRevision(revision, 0)).toHaveLength(1);
});

/** Wires a committer to a state machine as a member does. Syncs end only in `disk.step`. */
function setupApplying(bytesMax = 64 << 20) {
  const disk = new FaultDisk();
  const clock = new SimClock();
  const { database, machine } = new MachineFixture(disk);
  disk.syncMode = "step";
  const durable: number[] = [];
  const applyMore = () => clock.soon(() => queue.run());
  const committer = new DatabaseCommitter(database, clock, new MemberInstruments(), {
    intervalMs: 10,
    writesMax: 10_000,
    bytesMax,
    onDurable: (index) => {
      durable.push(index);
      applyMore();
    },
    needsSpill: () => machine.needsSpill(),
    onSpilled: applyMore,
  });
  const ignore = () => {};
  const queue: ApplyQueue = new ApplyQueue({
    background: new Background(clock),
    apply: (entry) => machine.apply(entry, ignore, ignore),
    limit: () => (committer.hasRoom() ? Number.POSITIVE_INFINITY : 0),
    onApplied: () => committer.onApplied(),
    onPaused: () => committer.spillIfNeeded(),
  });
  return { disk, clock, database, queue, durable };
}

function txnEntry(index: number, putCount: number) {
  const value = new Uint8Array(100_000);
  const success = Array.from({ length: putCount }, (_, i) => ({
    request_put: { key: utf8(`k${i}`), value },
  }));
  const data = commandOf(CommandKind.txn, 0, encodeTxnRequest, { success });
  return { term: 1, index, kind: 0, data };
}

test("DatabaseCommitter keeps committing while one entry after another is spilled", () => {
  const { disk, clock, database, queue, durable } = setupApplying();
  queue.push(Array.from({ length: 20 }, (_, i) => txnEntry(i + 1, 16)));
  queue.run();
  for (let syncs = 0; syncs < 200 && database.appliedIndex() < 20; syncs++) {
    clock.advance(20);
    disk.step();
  }
  expect(database.appliedIndex()).toBe(20);
  expect(durable.at(-1) ?? 0).toBeGreaterThan(15);
});

test("DatabaseCommitter resumes an entry whose batch other work has filled during a commit", () => {
  const { disk, clock, database, queue } = setupApplying();
  database.put("lease", utf8("a"), utf8("v"));
  // Hashes and compactions start commits that the committer does not know of.
  database.commit();
  queue.push([txnEntry(1, 9)]);
  const holdCommits = database.holdCommits.bind(database);
  database.holdCommits = () => {
    holdCommits();
    // This ends the turn, so that the deletions below come between two steps of the entry.
    clock.advance(3);
  };
  queue.run();
  expect(database.areCommitsHeld()).toBe(true);
  for (let i = 0; i < 16_384; i++) database.delete("lease", utf8("a"));
  do clock.advance(20);
  while (disk.step());
  clock.advance(20);
  expect(database.appliedIndex()).toBe(1);
});

test("DatabaseCommitter lets small entries that pause fill the batch during a commit", () => {
  const { disk, clock, database, queue } = setupApplying(4 << 20);
  database.put("lease", utf8("a"), utf8("v"));
  database.commit();
  queue.push(Array.from({ length: 10 }, (_, i) => txnEntry(i + 1, 6)));
  queue.run();
  clock.advance(5);
  expect(database.appliedIndex()).toBe(7);
  do clock.advance(20);
  while (disk.step());
  expect(database.appliedIndex()).toBe(10);
});

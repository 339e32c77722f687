// Tests when commits begin, and how snapshots, replacements and failures interact with them.
import { expect, mock, spyOn, test } from "bun:test";
import { utf8 } from "../base/bytes.ts";
import { TreeFile } from "../bbolt/index.ts";
import { DiskError } from "../io/index.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { watchOpenFiles } from "../io/testing/open-files.ts";
import { withBudget } from "../io/testing/with-budget.ts";
import { BackendHash } from "./backend-hash.ts";
import { DatabaseDamage } from "./database-damage.ts";
import { LONG_ROW_BYTES } from "./revision-buffer.ts";
import { uint64Bytes } from "./revision-key.ts";
import { openTestDatabase } from "./testing/open-test-database.ts";
import { withoutAlarms } from "./testing/without-alarms.ts";

function setup() {
  const disk = new FaultDisk();
  const openFiles = watchOpenFiles(disk);
  const database = openTestDatabase(disk);
  disk.syncMode = "step";
  const events = [];
  const note = (event) => () => events.push(event);
  let main = 1;
  const write = (bytes = 10) => database.appendRevision(++main, 0, false, new Uint8Array(bytes));
  const settle = () => {
    while (disk.step());
    return events.splice(0);
  };
  return { disk, openFiles, database, events, note, write, settle };
}

/** Replaces the file by one with revision 50 and applied index 9. */
function replace({ disk, database }) {
  const next = openTestDatabase(disk, "next");
  next.appendRevision(50, 0, false, utf8("received"));
  next.setApplied(9, 4);
  next.commitNow();
  database.suspend(() => database.replaceBy(next));
  database.resume();
}

test.each([
  ["a put", (database) => database.put("lease", utf8("a"), utf8("1"))],
  ["a deletion", (database) => database.delete("lease", utf8("a"))],
  ["an applied entry", (database) => database.setApplied(1, 1)],
  ["forcing", (database) => database.forceNextCommit()],
  [
    "a corrupt meta page",
    (database, disk) => {
      for (const position of [20, 84]) disk.rot("db", position, 1);
      expect(database.verifyMeta()).toBe(false);
    },
  ],
])("%s makes exactly one commit necessary", (_, change) => {
  const { disk, database, settle } = setup();
  expect(database.verifyMeta()).toBe(true);
  change(database, disk);
  database.commit();
  expect(database.isCommitting()).toBe(true);
  settle();
  const { operationCount } = disk;
  database.commit();
  database.commitNow();
  expect(disk.operationCount).toBe(operationCount);
});

test("no commit begins that nobody has requested", () => {
  const { database, write, settle } = setup();
  for (const requests of [1, 2, 1]) {
    write();
    for (let i = 0; i < requests; i++) database.commit();
    write();
    expect(database.isCommitOverdue()).toBe(false);
    settle();
    expect(database.volatileRows()).toBe(2 - requests);
  }
});

test("a suspension waits for the running commit, and postpones the next one", () => {
  const { database, events, note, write, settle } = setup();
  write();
  database.commit(note("first"));
  database.suspend(note("idle"));
  expect(events).toEqual([]);
  expect(settle()).toEqual(["first", "idle"]);
  write();
  database.commit(note("second"));
  expect(settle()).toEqual([]);
  database.resume();
  write();
  expect([settle(), database.volatileRows()]).toEqual([["second"], 1]);
});

test("the size of a half-applied entry counts from its start or its last spill", () => {
  const { database, write } = setup();
  const held = () => [database.areCommitsHeld(), database.heldBytes(), database.heldWrites()];
  write(5);
  expect(held()).toEqual([false, 0, 0]);
  database.holdCommits();
  write(7);
  expect(held()).toEqual([true, 7, 1]);
  database.spillNow();
  write(9);
  // The spill itself counts as a write, because it still needs a commit.
  expect(held()).toEqual([true, 9, 2]);
});

test("a spill waits for a running commit, and a commit behind a spill is overdue", () => {
  const { database, note, write, settle } = setup();
  write();
  database.commit(note("committed"));
  database.holdCommits();
  write();
  database.setApplied(5, 1);
  database.spill(note("idle"));
  expect([settle(), database.pendingBytes()]).toEqual([["committed", "idle"], 10]);
  database.spill(note("spilled"));
  const steps = [
    () => database.releaseCommits(),
    () => database.commit(note("durable")),
    () => database.holdCommits(),
    () => database.releaseCommits(),
  ];
  expect(
    steps.map((step) => {
      step();
      return database.isCommitOverdue();
    }),
  ).toEqual([false, true, false, true]);
  expect([settle(), database.openSnapshot().appliedIndex]).toEqual([["spilled", "durable"], 5]);
});

test("a failed spill is reported as a failure of the disk", () => {
  const { disk, database, events, note, settle } = setup();
  disk.inject({ operation: "sync", effect: { kind: "fail", code: "EIO" } });
  database.holdCommits();
  database.spill(note("spilled"));
  expect(settle).toThrow("injected failure");
  expect([events, database.isCommitting()]).toEqual([[], true]);
});

test("an abandoned database closes its file after the running sync, and calls nobody else back", () => {
  const { database, openFiles, events, note, write, settle } = setup();
  write();
  database.commit(note("committed"));
  database.abandon(new Error("abandoned"), note("closed"));
  expect([events, openFiles()]).toEqual([[], ["db"]]);
  expect([settle(), openFiles()]).toEqual([["closed"], []]);
  expect(() => database.openSnapshot()).toThrow("abandoned");
});

test("an abandoned database does not spill", () => {
  const { database, note, settle } = setup();
  database.holdCommits();
  database.abandon(new Error("abandoned"), note("closed"));
  database.spill(note("spilled"));
  expect(settle()).toEqual(["closed"]);
});

test.each([
  [false, new DatabaseDamage("db", "bad")],
  [true, new TypeError("bad")],
])("only corruption in a frozen database is contained (frozen: %p)", (isFrozen, error) => {
  const { database } = setup();
  const fail = () => {
    if (isFrozen) database.freeze();
    throw error;
  };
  expect(() => database.commit(fail)).toThrow(error);
});

test("a large commit is written over several turns, and reports its stages", () => {
  const { database, note, write, settle } = setup();
  const [turns, stages] = [[], new Set()];
  database.commitInPieces(
    (turn) => turns.push(turn),
    (stage) => stages.add(stage),
  );
  write(600_000);
  database.commit(note("committed"));
  expect(settle()).toEqual([]);
  for (const turn of turns) turn();
  expect([turns.length, settle(), [...stages]]).toEqual([
    3,
    ["committed"],
    ["rebalance", "spill", "write"],
  ]);
});

test("a replacement drops everything that was pending, even half an entry", () => {
  const world = setup();
  const { database, events, note, write, openFiles } = world;
  database.setApplied(3, 1);
  database.holdCommits();
  write();
  database.spillNow();
  write(LONG_ROW_BYTES);
  expect(database.getRevision(2, 0)).toBeDefined();
  database.forceNextCommit();
  database.commit(note("durable"));
  replace(world);
  expect([events, openFiles()]).toEqual([["durable"], ["next"]]);
  expect([database.appliedIndex(), database.appliedTerm(), database.volatileRows()]).toEqual([
    9, 4, 0,
  ]);
  expect([2, 3, 50].map((main) => database.getRevision(main, 0))).toEqual([
    undefined,
    undefined,
    utf8("received"),
  ]);
  database.appendRevision(51, 0, false, utf8("later"));
  database.commitNow();
  expect(database.getRevision(51, 0)).toEqual(utf8("later"));
});

test.each([false, true])(
  "the settings of a database apply to its file (replaced: %p)",
  (isReplaced) => {
    const world = setup();
    const { disk, database } = world;
    const [label, onDamage, allocate] = [new Uint8Array(16).fill(1), mock(), mock()];
    database.setLabel(label);
    database.scalePageCache(0);
    database.watchDamage(onDamage);
    database.allocateWith(allocate);
    if (isReplaced) replace(world);
    disk.inject({ operation: "preallocate", effect: { kind: "fail", code: "ENOSPC" } });
    database.appendRevision(60, 0, false, new Uint8Array(1_100_000));
    database.commitNow();
    expect([database.label(), database.cachedBytes(), allocate.mock.lastCall[1]]).toEqual([
      label,
      0,
      database.fileBytes(),
    ]);
    disk.refuse = () => "EIO";
    expect(() => database.getRevision(60, 0)).toThrow(
      "failed to read 4096 bytes from the disk: EIO",
    );
    expect(onDamage).toHaveBeenCalledTimes(1);
  },
);

test("a replaced file stays open until its last snapshot is closed", () => {
  const world = setup();
  const snapshots = [0, 1].map(() => world.database.openSnapshot());
  replace(world);
  for (const snapshot of snapshots) {
    expect([snapshot.appliedIndex, world.openFiles()]).toEqual([0, ["db", "next"]]);
    snapshot.close();
  }
  expect(world.openFiles()).toEqual(["next"]);
});

test.each([
  [undefined, "the transfer stalled and was ended"],
  ["the disk is full", "the transfer was ended, because the disk is full"],
])("a snapshot that is revoked (%p) releases its pages and fails its reads", (reason, message) => {
  const { database, write } = setup();
  const snapshot = database.openSnapshot();
  const target = new Uint8Array(100);
  snapshot.onRevoked = mock();
  write();
  database.commitNow();
  expect([snapshot.read(target, 40), snapshot.readAt(5, target), snapshot.reads]).toEqual([
    60, 100, 2,
  ]);
  expect([snapshot.totalBytes - snapshot.remainingBytes, database.pinnedBytes()]).toEqual([
    60,
    2 * 4096,
  ]);
  snapshot.revoke(reason);
  snapshot.close();
  expect([database.pinnedBytes(), database.transfers.size, snapshot.onRevoked.mock.calls]).toEqual([
    0,
    0,
    [[reason]],
  ]);
  expect(() => snapshot.read(target)).toThrow(new DiskError("read", "db", "ETIMEDOUT", message));
  expect(() => snapshot.readAt(0, target)).toThrow(expect.objectContaining({ code: "ETIMEDOUT" }));
});

test("all snapshots but scans count as transfers", () => {
  const { database } = setup();
  for (const holder of [undefined, "scan", "peer", "archive"]) database.openSnapshot(holder);
  expect(Array.from(database.transfers, ({ holder }) => holder)).toEqual([
    "transfer",
    "peer",
    "archive",
  ]);
});

test("a probe reads exactly the pages that are in use", () => {
  const { database } = setup();
  const { pageCount, pageBytes, read } = database.probedFile();
  const readable = Array.from({ length: 8 }, (_, page) => page).filter((page) =>
    read(new Uint8Array(8), page * pageBytes + 9),
  );
  expect([pageCount, readable, database.inUseBytes()]).toEqual([6, [0, 1, 4, 5], 4 * pageBytes]);
});

test("rewriting the meta page makes a commit durable whose last sync was lost", () => {
  const { disk, database } = setup();
  disk.inject({ operation: "sync", skip: 1, effect: { kind: "lose" } });
  database.setApplied(5, 1);
  database.commitNow();
  database.rewriteMeta();
  disk.crash(1);
  expect(openTestDatabase(disk).appliedIndex()).toBe(5);
});

test.each([0, 4096])("a state in both meta pages survives the loss of the one at %d", (offset) => {
  const { disk, database } = setup();
  database.setApplied(5, 1);
  database.commitToBothMetasNow();
  for (const position of [20, 84]) disk.rot("db", offset + position, 1);
  expect(openTestDatabase(disk).appliedIndex()).toBe(5);
});

test("a batch has many changed pages from 256 on", () => {
  const { database } = setup();
  const change = (n) => {
    database.put("lease", uint64Bytes(n), new Uint8Array(15_000));
    return database.hasManyChangedPages();
  };
  const changeAll = () => Array.from({ length: 65 }, (_, n) => change(n));
  expect(changeAll()).not.toContain(true);
  database.commitNow();
  // Each value takes four pages.
  expect([database.hasManyChangedPages(), changeAll().indexOf(true)]).toEqual([false, 63]);
});

test.each([
  ["continues beside another commit", "commit", "more"],
  ["waits for a half-applied entry", "holdCommits", "waiting"],
])("a defragmentation %s", (_, method, progress) => {
  const { database, write, settle } = setup();
  write();
  database[method]();
  expect(withBudget(0, () => database.beginDefragmentation().step())).toBe(progress);
  settle();
});

test("a callback that starts the next commit does not make a suspension end early", () => {
  const { database, note, write, settle } = setup();
  write();
  database.commit(() => {
    write();
    database.commit(note("second"));
    database.suspend(note("idle"));
  });
  expect(settle()).toEqual(["second", "idle"]);
});

test("the hash skips a top-level row that is no bucket", () => {
  const { disk, database } = setup();
  const hashOf = (each) => {
    const hash = new BackendHash(each.openSnapshot());
    while (!hash.step());
    return hash.hash();
  };
  const before = hashOf(database);
  const write = TreeFile.open(disk.open("db"), { pageCacheBytes: 0 }).beginWrite();
  write.root().put(utf8("b"), utf8("value"));
  write.commitNow();
  expect(hashOf(openTestDatabase(disk))).toBe(before);
});

test("a defragmentation commits even without changes, and waits for that commit", () => {
  const { database, settle } = setup();
  const { transactionId } = database.openSnapshot().transaction;
  const defragmentation = database.beginDefragmentation();
  for (let i = 0; i < 3; i++) expect(withBudget(400, () => defragmentation.step())).toBe("waiting");
  settle();
  expect(database.openSnapshot().transaction.transactionId).toBe(transactionId + 1);
});

test("a defragmentation waits for the spill of an entry that has finished", () => {
  const { database } = setup();
  database.holdCommits();
  database.spill(() => {});
  database.releaseCommits();
  expect(withBudget(0, () => database.beginDefragmentation().step())).toBe("waiting");
});

test("a caller that arrives during a commit is not called back by that commit", () => {
  const { disk, database, events, note, write, settle } = setup();
  for (const name of ["first", "second"]) {
    write();
    database.commit(note(name));
  }
  while (events.length === 0) disk.step();
  expect([events.splice(0), settle()]).toEqual([["first"], ["second"]]);
});

test("a snapshot does not read the leaves of the key bucket a second time for its check", () => {
  const { database, write } = setup();
  for (let i = 0; i < 20; i++) write(3800);
  database.commitNow();
  const snapshot = database.openSnapshot();
  const reads = spyOn(snapshot.transaction.file, "readPage");
  snapshot.read(new Uint8Array(snapshot.totalBytes));
  expect(reads.mock.calls.length).toBeLessThan(10);
});

test("a file that lacks one of the buckets gets it when it is opened", () => {
  const { disk, database } = setup();
  database.close();
  withoutAlarms(disk);
  expect(openTestDatabase(disk).cursor("alarm").first()).toBe(false);
});

test("a commit that waits for a suspension is not overdue", () => {
  const { database } = setup();
  database.suspend(() => {});
  database.commit();
  expect(database.isCommitOverdue()).toBe(false);
});

test("a defragmentation commits a large batch early, and continues while pages can be released", () => {
  const database = openTestDatabase();
  const defragmentation = database.beginDefragmentation();
  const step = (units) => withBudget(units, () => defragmentation.step());
  spyOn(database, "hasManyChangedPages").mockReturnValueOnce(true);
  expect([step(0), step(0)]).toEqual(["waiting", "more"]);
  using pending = spyOn(TreeFile.prototype, "hasPagesToRelease").mockReturnValue(true);
  for (let i = 0; i < 12; i++) expect(step(400)).toBe("waiting");
  pending.mockReturnValue(false);
  expect(Array.from({ length: 9 }, () => step(400)).at(-1)).toBe("done");
});

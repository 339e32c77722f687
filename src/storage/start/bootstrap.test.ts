// Tests how a member starts with each combination of disk and settings, and every refusal.
import { expect, test } from "bun:test";
import { ETCD_VERSION } from "../../base/version.ts";
import { type Database, DatabaseDamage } from "../../database/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { DiskError, type DiskFile } from "../../io/index.ts";
import type { FaultDisk } from "../../io/testing/fault-disk.ts";
import type { RecordingLogger } from "../../io/testing/recording-logger.ts";
import type { SimClock } from "../../io/testing/sim-clock.ts";
import { newWorld, testMemberOptions } from "../../server/testing/stand-ins.ts";
import { Member } from "../../server/wiring/member.ts";
import type { MemberOptions } from "../../server/wiring/member-options.ts";
import { openFiles } from "../../server/wiring/member-state.ts";
import { Membership } from "../../state/cluster/index.ts";
import { bootstrap } from "./bootstrap.ts";
import { recordRestoredRevision } from "./restored-revision.ts";
import { StartProblem } from "./start-problem.ts";

const DATABASE = "/data/member/snap/db";

function start(disk: FaultDisk, clock: SimClock, extra: Partial<MemberOptions> = {}) {
  const options = testMemberOptions(disk, clock, extra);
  return { ...bootstrap(options), logger: options.logger as RecordingLogger };
}

function refusal(work: () => unknown): string {
  try {
    work();
  } catch (error) {
    if (error instanceof StartProblem) return error.message;
    throw error;
  }
  return "not refused";
}

/** Returns the disk of a member that ran and was stopped cleanly. */
function ranBefore(extra: Partial<MemberOptions> = {}) {
  const world = newWorld();
  const options = testMemberOptions(world.disk, world.clock, extra);
  const member = new Member(options, openFiles(options));
  let ready = false;
  member.start(() => {
    ready = true;
  });
  world.clock.advance(1000);
  expect(ready).toBe(true);
  let stopped = false;
  member.stop(() => {
    stopped = true;
  });
  expect(stopped).toBe(true);
  return { ...world, memberId: member.memberId, clusterId: member.clusterId };
}

test("bootstrap makes a new member, its id from its sorted peer URLs and the token", () => {
  const urls = ["http://b:1", "http://a:1"];
  const cluster = "one=http://b:1,one=http://a:1";
  const make = (extra: Partial<MemberOptions>) => {
    const { disk, clock } = newWorld();
    return start(disk, clock, { initialPeerUrls: urls, initialCluster: cluster, ...extra });
  };
  const first = make({});
  expect(first.isNew).toBe(true);
  expect(first.entries.length).toBe(1);
  expect(first.hardState).toEqual({ term: 1, vote: 0n, commit: 1 });
  const turned = make({
    initialPeerUrls: [...urls].reverse(),
    name: "other",
    initialCluster: "other=http://a:1,other=http://b:1",
  });
  expect(turned.memberId).toBe(first.memberId);
  expect(turned.clusterId).toBe(first.clusterId);
  expect(make({ clusterToken: "t2" }).memberId).not.toBe(first.memberId);
});

test("bootstrap restarts what is there, whatever the initial settings say now", () => {
  const { disk, clock, memberId, clusterId } = ranBefore();
  const again = start(disk, clock, {
    name: "renamed",
    initialCluster: "other=http://x:1",
    initialClusterState: "existing",
    clusterToken: "another",
  });
  expect(again.isNew).toBe(false);
  expect(again.memberId).toBe(memberId);
  expect(again.clusterId).toBe(clusterId);
  // The database holds all entries, and there is no follower to send them to.
  expect(again.entries).toEqual([]);
  expect(again.previous).toEqual({ index: again.database.appliedIndex(), term: 2 });
  expect(again.configuration).toEqual({ voters: [memberId], learners: [] });
  expect(again.logger.messages()).toContain("restarting local member");
});

test("bootstrap refuses a log whose database is missing", () => {
  const { disk, clock } = ranBefore();
  disk.remove(DATABASE);
  expect(refusal(() => start(disk, clock))).toBe(
    `database file (${DATABASE}) of the backend is missing`,
  );
});

function overwriteDatabase(disk: FaultDisk, bytes: Uint8Array): void {
  const file = disk.open(DATABASE);
  file.truncate(0);
  if (bytes.length > 0) file.writeAt(bytes, 0, bytes.length, 0);
  file.syncNow();
  file.close();
}

test.each([0, 100, 16_384, 65_536])("bootstrap refuses a log beside %i zero bytes", (size) => {
  // This log looks the same as one that release 0.2.0 created for a restored database.
  const { disk, clock } = newWorld();
  const first = start(disk, clock);
  first.wal.close();
  first.database.close();
  overwriteDatabase(disk, new Uint8Array(size));
  expect(() => start(disk, clock)).toThrow("cairn util repair");
  expect(disk.contents(DATABASE)).toEqual(new Uint8Array(size));
});

test("bootstrap refuses a new database in the place of one that had applied entries", () => {
  const { disk, clock } = ranBefore();
  disk.remove(DATABASE);
  openTestDatabase(disk, DATABASE).close();
  expect(() => start(disk, clock)).toThrow(DatabaseDamage);
});

test("bootstrap refuses a database that is older than the restored snapshot", () => {
  const { disk, clock } = ranBefore();
  recordRestoredRevision(disk, "/data/member/wal", 300);
  expect(() => start(disk, clock)).toThrow("the member was restored at revision 300");
});

test("bootstrap refuses the database of another cluster", () => {
  const { disk, clock } = ranBefore();
  overwriteDatabase(disk, ranBefore({ clusterToken: "another" }).disk.contents(DATABASE));
  expect(refusal(() => start(disk, clock))).toContain("belongs to another cluster");
});

test("bootstrap refuses a used database without a log", () => {
  const { disk, clock } = ranBefore();
  for (const name of disk.list("/data/member/wal")) disk.remove(`/data/member/wal/${name}`);
  expect(refusal(() => start(disk, clock))).toMatch(
    /^the database .* has applied index \d+, but there is no write-ahead log in .*--wal-dir.*restore --skip-hash-check --allow-missing-writes/,
  );
});

test("bootstrap takes an empty database without a log: a first start that was cut short", () => {
  const { disk, clock } = newWorld();
  disk.makeDirectory("/data/member/snap");
  openTestDatabase(disk, DATABASE).close();
  expect(start(disk, clock).isNew).toBe(true);
});

function copyFile(disk, from, to, targetDisk = disk) {
  const source = disk.open(from, { readOnly: true });
  const bytes = new Uint8Array(source.sizeBytes());
  source.readAt(bytes, 0, bytes.length, 0);
  source.close();
  const target = targetDisk.open(to, { create: true });
  target.truncate(0);
  target.writeAt(bytes, 0, bytes.length, 0);
  target.close();
}

/** Changes the database of a stopped member. */
function change(disk: FaultDisk, work: (database: Database) => void): void {
  const database = openTestDatabase(disk, DATABASE);
  work(database);
  database.commitNow();
  database.close();
}

test("bootstrap refuses a log that ends before what the database has applied", () => {
  const { disk, clock } = ranBefore();
  change(disk, (database) => database.setApplied(1000, 9));
  expect(refusal(() => start(disk, clock))).toMatch(
    /^the database has applied index 1000, but the write-ahead log ends at \d+: they do not belong/,
  );
});

test("bootstrap refuses a database of another history than the log", () => {
  const { disk, clock } = ranBefore();
  change(disk, (database) => database.setApplied(database.appliedIndex(), 9));
  expect(refusal(() => start(disk, clock))).toMatch(
    /^the database has applied entry \d+ of term 9, but that entry has term 2 in the write-ahead log/,
  );
});

/** Makes the log continue from entry 1000, as if all earlier segments had been released. */
function advanceLog(disk, clock) {
  const started = start(disk, clock);
  started.wal.replaceBySnapshot(1000, 2);
  stop(started);
}

const PEER = { id: 5n, name: "peer", peerUrls: ["http://p:1"], clientUrls: [], isLearner: false };

test("bootstrap names a database that is older than the log, and allows a repair from peers", () => {
  const { disk, clock } = ranBefore();
  advanceLog(disk, clock);
  const text = new RegExp(`^${DATABASE}: the database ends at entry \\d+, but .* after entry 1000`);
  // A single member may have an archive.
  expect(() => start(disk, clock)).toThrow(DatabaseDamage);
  // The latest snapshot file does not list this peer, so it has left the cluster.
  change(disk, (database) => new Membership(database).add(PEER));
  expect(refusal(() => start(disk, clock))).toMatch(text);
  for (const name of disk.list("/data/member/snap")) {
    if (name.endsWith(".snap")) disk.remove(`/data/member/snap/${name}`);
  }
  expect(() => start(disk, clock)).toThrow(DatabaseDamage);
});

test("bootstrap treats a newer database of a peer as corrupt, unless the log is not this member's", () => {
  const { disk, clock } = ranBefore();
  change(disk, (database) => {
    database.setLabel(new Uint8Array(16).fill(5, 7));
    database.setApplied(1000, 9);
  });
  expect(() => start(disk, clock)).toThrow(DatabaseDamage);
  expect(() => start(disk, clock)).toThrow(`${DATABASE}: the database was written by member 5 and`);
  expect(refusal(() => start(disk, clock, { name: "peer" }))).toContain(`Either ${DATABASE} was`);
});

/** Returns a member like that of `ranBefore`, with the same ids but another identity. */
function twin() {
  return ranBefore({ random: { uint32: () => 7, fill: (bytes) => bytes.fill(9) } });
}

function stop({ wal, database }) {
  wal.close();
  database.close();
}

test("bootstrap refuses the database of another cluster with the same ids, indexes and terms", () => {
  const { disk, clock } = ranBefore();
  copyFile(twin().disk, DATABASE, DATABASE, disk);
  expect(refusal(() => start(disk, clock))).toStartWith(
    `${DATABASE} does not belong to /data/member/wal: the database has the identity`,
  );
});

test("bootstrap gives a database without a label the identity of the log", () => {
  const { disk, clock } = ranBefore();
  let label: unknown;
  change(disk, (database) => {
    label = database.label();
    database.setLabel(null);
    database.commitToBothMetasNow();
  });
  expect(label).toHaveLength(16);
  expect(start(disk, clock).database.label()).toEqual(label);
});

test("bootstrap relabels a database beside a new log, and a crash leaves no conflict", () => {
  for (let seed = 1; seed <= 8; seed++) {
    const { disk, clock } = twin();
    const [name] = disk.list("/data/member/wal").filter((each) => each.startsWith("identity."));
    disk.remove(`/data/member/wal/${name}`);
    const label = start(disk, clock).database.label();
    expect(disk.list("/data/member/wal")).not.toContain(name);
    disk.syncDirectory("/data/member/wal");
    disk.crash(seed);
    expect(start(disk, clock).database.label()).toEqual(label);
  }
});

test("a snapshot of the database has no label, so that any member can use it", () => {
  const { disk, clock } = ranBefore();
  const started = start(disk, clock);
  const snapshot = started.database.openSnapshot();
  const bytes = new Uint8Array(snapshot.totalBytes);
  for (let at = 0; at < bytes.length;) at += snapshot.read(bytes.subarray(at));
  snapshot.close();
  stop(started);
  disk.open("/data/snapshot", { create: true }).writeAt(bytes, 0, bytes.length, 0);
  expect(openTestDatabase(disk, "/data/snapshot").label()).toBeNull();
  expect(openTestDatabase(disk, DATABASE).label()).not.toBeNull();
});

test("a database that replaces another one takes over its label", () => {
  const { disk, clock } = ranBefore();
  const { database } = start(disk, clock);
  const label = database.label();
  const next = openTestDatabase(disk, "/data/received");
  next.setApplied(100, 9);
  next.commitNow();
  database.suspend(() => database.replaceBy(next));
  expect(database.label()).toEqual(label);
});

test("bootstrap refuses data of a cluster that speaks a newer version, and changes nothing", () => {
  const { disk, clock } = ranBefore();
  change(disk, (database) => new Membership(database).setClusterVersion("3.9.0"));
  const text = "invalid downgrade; server version is lower than determined cluster version";
  expect(refusal(() => start(disk, clock))).toBe(`${text} (${ETCD_VERSION} < 3.9.0)`);
  change(disk, (database) => new Membership(database).setClusterVersion("3.5.0"));
  expect(refusal(() => start(disk, clock))).toBe("not refused");
});

test.each([
  [{ name: "x" }, `couldn't find local name "x" in the initial cluster configuration`],
  [
    { initialPeerUrls: ["http://a:1"] },
    "--initial-cluster has one=http://localhost:2380 but missing from --initial-advertise-peer-urls=http://a:1",
  ],
] as const)("bootstrap refuses %j and leaves nothing behind", (extra, message) => {
  const { disk, clock } = newWorld();
  expect(refusal(() => start(disk, clock, extra))).toBe(message);
  expect(disk.list("/data")).toEqual([]);
  // The member starts once the settings are corrected.
  expect(start(disk, clock).isNew).toBe(true);
});

test("bootstrap waits for another process that has the database, and says so", () => {
  const { disk, clock } = newWorld();
  let refused = 2;
  const open = disk.open.bind(disk);
  disk.open = (path, options) => {
    const file = open(path, options);
    if (path !== DATABASE) return file;
    const lock = file.tryLock.bind(file);
    return Object.assign(file, {
      tryLock: () => {
        clock.advance(11_000);
        return refused-- > 0 ? false : lock();
      },
    }) satisfies DiskFile;
  };
  const { logger } = start(disk, clock);
  const said = logger.lines.filter(({ message }) => message.startsWith("db file is flocked"));
  expect(said.map(({ level }) => level)).toEqual(["warn", "warn"]);
});

/** Makes the next attempt to lock the database call `tryLock` instead. */
function onNextLock(disk, tryLock) {
  const open = disk.open;
  disk.open = (path, options) => {
    const file = open.call(disk, path, options);
    if (path !== DATABASE) return file;
    disk.open = open;
    const lock = file.tryLock.bind(file);
    return Object.assign(file, { tryLock: () => tryLock(lock) });
  };
}

test("bootstrap refuses a data directory that cannot be locked", () => {
  const { disk, clock } = newWorld();
  onNextLock(disk, () => {
    throw new DiskError("lock", DATABASE, "ENOLCK", "no locks available");
  });
  expect(refusal(() => start(disk, clock))).toStartWith(
    `cannot lock the data directory: lock ${DATABASE}: no locks available.`,
  );
  expect(disk.exists("/data/member/wal")).toBe(false);
});

test("bootstrap refuses a copy of a data directory whose log another member has open", () => {
  const { disk, clock } = ranBefore();
  disk.makeDirectory("/copy/member/snap");
  copyFile(disk, DATABASE, "/copy/member/snap/db");
  const original = start(disk, clock);
  expect(refusal(() => start(disk, clock, { dataDirectory: "/copy" }))).toStartWith(
    "the write-ahead log in /data/member/wal is in use by another process.",
  );
  original.wal.close();
  original.database.close();
  expect(start(disk, clock).isNew).toBe(false);
});

test("bootstrap locks a log that it has created", () => {
  const { disk, clock } = newWorld();
  start(disk, clock);
  expect(disk.open("/data/member/wal/lock").tryLock()).toBe(false);
});

test("bootstrap continues the log that another member created while it waited for the lock", () => {
  const { disk, clock } = newWorld();
  let other;
  onNextLock(disk, (lock) => {
    other = start(disk, clock);
    other.wal.close();
    other.database.close();
    return lock();
  });
  const { isNew, memberId } = start(disk, clock);
  expect({ isNew, memberId }).toEqual({ isNew: false, memberId: other.memberId });
});

test("bootstrap of a new member is there whole after a crash at once, or not at all", () => {
  for (let seed = 1; seed <= 10; seed++) {
    const { disk, clock } = newWorld();
    const first = start(disk, clock);
    disk.crash(seed);
    const again = start(disk, clock);
    expect(again.isNew).toBe(false);
    expect(again.hardState).toEqual({ term: 1, vote: 0n, commit: 1 });
    expect(again.entries).toEqual(first.entries);
    expect([again.memberId, again.clusterId]).toEqual([first.memberId, first.clusterId]);
  }
});

test("bootstrap tells the write-ahead log of an etcd from a damaged one of its own", () => {
  const { disk, clock } = newWorld();
  disk.makeDirectory("/data/member/wal");
  disk.makeDirectory("/data/member/snap");
  const path = "/data/member/wal/0000000000000000-0000000000000000.wal";
  const log = disk.open(path, { create: true });
  // Checksum record with which every etcd segment begins.
  const head = Uint8Array.from([4, 0, 0, 0, 0, 0, 0, 0x84, 8, 4, 0x10, 0, 0, 0, 0, 0]);
  log.writeAt(head, 0, head.length, 0);
  log.close();
  disk.open(DATABASE, { create: true }).close();
  expect(refusal(() => start(disk, clock))).toContain("an etcd write-ahead log");
});

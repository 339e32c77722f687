// A restored database beside the logs that a runbook can leave in --wal-dir.
import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { memberPaths } from "../../base/member-paths.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { ETCD_LOG_BYTES } from "../../migrate/testing/etcd-log-bytes.ts";
import { ENTRY_COMMAND } from "../../raft/index.ts";
import { newWorld, testMemberOptions } from "../../server/testing/stand-ins.ts";
import { initialClusterOf, parseInitialCluster } from "../../state/cluster/index.ts";
import { CommandKind, encodeCommand } from "../../state/machine/index.ts";
import { WriteAheadLog } from "../../wal/index.ts";
import { exportMember, inspect, restoreMember } from "../offline/index.ts";
import { bootstrap } from "./bootstrap.ts";
import { continueLog } from "./continue-cluster.ts";
import { recordRestoredRevision } from "./restored-revision.ts";
import { takeOverEtcd } from "./take-over.ts";

const PATHS = memberPaths("/data", "/wal");
const WRONG_LOG = /^\/data\/member\/snap\/db comes from a restore, but \/wal does not .* --wal-dir/;

const command = (kind, request = []) => encodeCommand(kind, 1, 1, "", 0, Uint8Array.from(request));
const PUT = command(CommandKind.put, [10, 1, 97]);
/** The same put with a start time and a TTL. The row of the outer command counts as housekeeping. */
const PUT_WITH_TTL = command(CommandKind.deadlineWrite, [1, 1, CommandKind.put, 10, 1, 97]);
const HOUSEKEEPING = command(CommandKind.alarm);

function newMachine() {
  const { disk, clock } = newWorld();
  const options = (extra) => testMemberOptions(disk, clock, { walDirectory: "/wal", ...extra });
  const start = (extra) => bootstrap(options(extra));
  const stop = ({ wal, database }) => {
    wal.close();
    database.close();
  };
  return {
    disk,
    clock,
    options,
    start,
    /** Starts the member, lets `change` write to its log, and stops it. */
    run(change = () => {}) {
      const started = start();
      change(started.wal);
      stop(started);
    },
    /** Replaces the data directory. By default, the log goes to member/wal, which the member does not use. */
    restore({ token = options().clusterToken, revisionBump = 0, walDirectory = "", from } = {}) {
      if (disk.exists("/data/member")) disk.remove("/data/member");
      const { initialCluster, newDigest, name } = options();
      const cluster = initialClusterOf(parseInitialCluster(initialCluster), token, newDigest);
      const placeDatabase = () => {
        if (from) disk.rename(from, PATHS.databasePath);
        const database = openTestDatabase(disk, PATHS.databasePath);
        database.put("cluster", utf8("clusterVersion"), utf8("3.5.0"));
        database.commitNow();
        database.close();
      };
      const paths = memberPaths("/data", walDirectory);
      restoreMember({ disk, paths, log() {}, placeDatabase, name, cluster, revisionBump });
      return { memberId: cluster.members[0].id, clusterId: cluster.clusterId };
    },
  };
}

function appending(...commands) {
  return (wal) => {
    const entries = commands.map((data, i) => ({
      term: 2,
      index: wal.lastIndex() + i + 1,
      kind: ENTRY_COMMAND,
      data,
    }));
    wal.append(entries, { term: 2, vote: 0n, commit: entries.at(-1).index });
  };
}

function expectRejected({ disk, start }, extra) {
  const before = disk.contents(PATHS.databasePath);
  // Errors of other classes are reported as corruption, or begin a repair.
  const expected = { name: "StartProblem", message: expect.stringMatching(WRONG_LOG) };
  for (const _ of ["first", "second"]) {
    expect(() => start(extra)).toThrow(expect.objectContaining(expected));
  }
  expect(disk.contents(PATHS.databasePath)).toEqual(before);
}

test.each([
  ["has a write", appending(PUT), {}],
  ["has a write with a TTL", appending(PUT_WITH_TTL), {}],
  ["is trimmed", (wal) => wal.replaceBySnapshot(1000, 2), {}],
  ["has another token", appending(HOUSEKEEPING), { token: "new" }],
])("a start, a repair and an export reject an old log that %s", (_, change, restored) => {
  const machine = newMachine();
  const { disk, clock } = machine;
  machine.run(change);
  machine.restore(restored);
  expectRejected(machine);
  expect(() => inspect(disk, PATHS)).toThrow(WRONG_LOG);
  const parts = { disk, clock, log() {}, source: PATHS, target: memberPaths("/etcd", "") };
  expect(() => exportMember(parts)).toThrow(WRONG_LOG);

  disk.remove("/wal");
  disk.rename("/data/member/wal", "/wal");
  expect(inspect(disk, PATHS).damaged).toBe("nothing");
  machine.run();
});

test("a write is found beyond the entries that a start loads", () => {
  const machine = newMachine();
  const large = command(CommandKind.alarm, new Uint8Array(1 << 20));
  for (let i = 0; i < 5; i++) machine.run(appending(large));
  machine.run(appending(PUT));
  machine.restore();
  expectRejected(machine, { loadedBytesMax: 1 });
});

test("a restore from a copy of the member's own database rejects the old log", () => {
  const machine = newMachine();
  const { wal, database } = machine.start();
  appending(PUT)(wal);
  database.commitToBothMetasNow();
  wal.close();
  database.close();
  machine.disk.rename(PATHS.databasePath, "/copy.db");
  machine.restore({ from: "/copy.db" });
  expectRejected(machine);
});

test("the error warns against replacing a log that may contain the only copy of a write", () => {
  const machine = newMachine();
  machine.restore({ walDirectory: "/wal" });
  // Earlier releases left these files if they crashed before their first commit.
  const { log } = WriteAheadLog.open({ disk: machine.disk, directory: "/wal" }, 1, 1);
  appending(PUT)(log);
  log.close();
  expect(() => machine.start()).toThrow("keep the log, and start that program once more");
});

test("a missing log is not called corruption", () => {
  const machine = newMachine();
  machine.restore();
  expectRejected(machine);
});

test.each([
  ["has a write", appending(PUT), 0],
  ["had a higher revision", undefined, 1000],
])("a second restore rejects the log of the first one that %s", (_, change, revisionBump) => {
  const machine = newMachine();
  machine.restore({ walDirectory: "/wal", revisionBump });
  machine.run(change);
  machine.restore();
  expectRejected(machine);
});

test("the log of a newly installed member is used", () => {
  const machine = newMachine();
  machine.run(appending(new Uint8Array(0), HOUSEKEEPING));
  machine.restore();
  expect(machine.start().entries).toHaveLength(2);
});

test("a restored member applies its own first write after a crash", () => {
  for (let seed = 1; seed <= 4; seed++) {
    const { disk, restore, start } = newMachine();
    restore({ walDirectory: "/wal" });
    const { wal } = start();
    appending(PUT)(wal);
    wal.close();
    disk.crash(seed);
    expect(start().entries.at(-1).data).toEqual(PUT);
  }
});

test("a log that begins with a snapshot of a just restored leader is used", () => {
  const { disk, restore, start } = newMachine();
  const entries = [{ term: 2, index: 2, kind: ENTRY_COMMAND, data: PUT }];
  continueLog(disk, "/wal", restore(), { appliedIndex: 1, appliedTerm: 1 }, entries);
  expect(start().entries).toEqual(entries);
});

test("a second restore rejects the log that was converted from a restore of etcd's", () => {
  const machine = newMachine();
  const entries = [{ term: 2, index: 2, kind: ENTRY_COMMAND, data: PUT }];
  continueLog(
    machine.disk,
    "/wal",
    machine.restore(),
    { appliedIndex: 1, appliedTerm: 1 },
    entries,
  );
  recordRestoredRevision(machine.disk, "/wal", 0);
  expectRejected(machine);
});

function writeEtcdLog(disk) {
  disk.makeDirectory("/wal");
  const file = disk.open("/wal/0000000000000000-0000000000000000.wal", { create: true });
  file.writeAt(ETCD_LOG_BYTES, 0, ETCD_LOG_BYTES.length, 0);
  file.close();
}

test("a new etcd member that crashed in its first moments is converted", async () => {
  const { disk, options, start } = newMachine();
  disk.makeDirectory(PATHS.snapshotDirectory);
  const database = openTestDatabase(disk, PATHS.databasePath);
  database.setApplied(1, 1);
  database.commitNow();
  database.close();
  writeEtcdLog(disk);
  await takeOverEtcd(options());
  expect(start().entries.at(-1).index).toBe(6);
});

test("an old log of etcd is not converted", async () => {
  const { disk, restore, options } = newMachine();
  restore();
  writeEtcdLog(disk);
  const before = disk.operationCount;
  await expect(takeOverEtcd(options())).rejects.toThrow(WRONG_LOG);
  expect(disk.operationCount).toBe(before);
});

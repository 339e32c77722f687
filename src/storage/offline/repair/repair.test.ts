import { expect } from "bun:test";
import { long } from "../../../../test/support/marks.ts";
import { utf8 } from "../../../base/bytes.ts";
import { storedRuns } from "../../../bbolt/testing/edit-pages.ts";
import { openTestDatabase } from "../../../database/testing/open-test-database.ts";
import { PowerCut } from "../../../io/testing/fault-disk.ts";
import { RecordingLogger } from "../../../io/testing/recording-logger.ts";
import { saveSnapshotFile, WriteAheadLog } from "../../../wal/index.ts";
import { DivergenceRecords } from "../../install/divergence-records.ts";
import { adoptReceivedSnapshot } from "../../start/adopt-snapshot.ts";
import { fetchedPath, installDatabase } from "../../start/install-database.ts";
import { checkDatabase } from "../check-database.ts";
import { type Inspection, inspect } from "./inspect.ts";
import { RepairProblem } from "./repair-problem.ts";
import { replaceDatabase } from "./replace-database.ts";
import { replaceMember, resumeReplacement } from "./replace-member.ts";
import { reportLines } from "./report.ts";
import {
  CLUSTER,
  type FakePeers,
  makeDatabase,
  makeLog,
  memberOf,
  PATHS,
  RepairFixture,
  SEGMENT_BYTES,
  SELF,
  statusOf,
} from "./testing/repair-fixture.ts";

const { test } = long;

function look(fixture: RepairFixture): Inspection {
  return inspect(fixture.disk, PATHS);
}

function repairDatabase(fixture: RepairFixture): Promise<void> {
  return replaceDatabase(fixture.parts, look(fixture));
}

async function problemOf(work: Promise<unknown>): Promise<string> {
  try {
    await work;
  } catch (error) {
    if (error instanceof RepairProblem) return error.message;
    throw error;
  }
  throw new Error("nothing was refused");
}

/** Lists the names and contents of all files, to show that nothing was changed. */
function filesOf({ disk }: RepairFixture): string {
  return [PATHS.snapshotDirectory, PATHS.walDirectory]
    .flatMap((directory) =>
      disk.list(directory).map((name) => {
        const path = `${directory}/${name}`;
        return `${path} ${Bun.hash(disk.contents(path))}`;
      }),
    )
    .join("\n");
}

test("inspect does not trust a log whose identity differs from that of the database", () => {
  const fixture = RepairFixture.whole();
  const owner = SELF.toString(16).padStart(16, "0");
  const database = openTestDatabase(fixture.disk, PATHS.databasePath);
  database.setLabel(Uint8Array.fromHex(`${owner}${"1".repeat(16)}`));
  database.commitToBothMetasNow();
  database.close();
  expect(look(fixture).damaged).toBe("nothing");
  const path = `${PATHS.walDirectory}/identity.${owner}${"2".repeat(16)}`;
  fixture.disk.open(path, { create: true }).close();
  expect(look(fixture)).toMatchObject({
    damaged: "log",
    reason: expect.stringMatching(/identity/),
  });
});

test("the report advises a start instead of a restore if only the last commit is incomplete", () => {
  const fixture = RepairFixture.whole();
  const database = openTestDatabase(fixture.disk, PATHS.databasePath);
  database.setLabel(new Uint8Array(16).fill(1));
  database.commitToBothMetasNow();
  database.setApplied(46, 3);
  database.commitNow();
  database.close();
  const [root] = storedRuns(fixture.disk.contents(PATHS.databasePath));
  fixture.disk.open(PATHS.databasePath).writeAt(new Uint8Array(4096), 0, 4096, root!.at);
  const before = filesOf(fixture);
  expect(reportLines(PATHS, look(fixture)).at(-1)).toContain("start the member");
  expect(filesOf(fixture)).toBe(before);
  fixture.rotDatabase();
  expect(reportLines(PATHS, look(fixture)).at(-1)).toContain("--from-peers");
});

test("inspect finds nothing in whole files, and changes nothing whatever it finds", () => {
  const fixture = RepairFixture.whole();
  const before = filesOf(fixture);
  expect(look(fixture)).toMatchObject({ damaged: "nothing", reason: "" });
  expect(filesOf(fixture)).toBe(before);
  fixture.rotDatabase();
  fixture.rotLog();
  const rotten = filesOf(fixture);
  expect(look(fixture).damaged).toBe("log");
  expect(filesOf(fixture)).toBe(rotten);
});

test("inspect calls files of a newer version newer, not damaged", () => {
  const fixture = RepairFixture.whole();
  const database = openTestDatabase(fixture.disk, PATHS.databasePath);
  database.put("cluster", utf8("cairnNeeds"), utf8("999 9.9.9"));
  database.commitNow();
  database.close();
  const before = filesOf(fixture);
  expect(() => look(fixture)).toThrow("install cairn 9.9.9 or later");
  expect(filesOf(fixture)).toBe(before);
});

test("inspect tells a damaged database from a damaged log", () => {
  const database = RepairFixture.whole();
  database.rotDatabase();
  expect(look(database).damaged).toBe("database");
  expect(reportLines(PATHS, look(database)).at(-1)).toContain("the log is intact");
  const missing = RepairFixture.whole();
  missing.disk.remove(PATHS.databasePath);
  expect(look(missing)).toMatchObject({ damaged: "database", reason: "the file is missing" });
  for (const position of [20, 600, 4000, 9000]) {
    const log = RepairFixture.whole();
    log.rotLog(0, position);
    expect([position, look(log).damaged]).toEqual([position, "nothing"]);
    expect(reportLines(PATHS, look(log)).join()).toMatch(/damaged: \S+\.wal at offset \d+/);
    // The database now lacks entries that the log cannot provide.
    log.disk.remove(PATHS.databasePath);
    makeDatabase(log.disk, PATHS.databasePath, { index: 0, term: 0 });
    expect([position, look(log).damaged]).toEqual([position, "database"]);
    log.rotLog();
    expect([position, look(log).damaged]).toEqual([position, "log"]);
  }
  const none = RepairFixture.whole();
  none.disk.remove(PATHS.walDirectory);
  expect(look(none)).toMatchObject({ damaged: "log", reason: "the write-ahead log is missing" });
});

test("the report advises the only member to restore", () => {
  const fixture = new RepairFixture();
  makeLog(fixture.disk, [2, 2, 2], { term: 2, vote: 0n, commit: 3 });
  makeDatabase(fixture.disk, PATHS.databasePath, { index: 9, term: 2, members: [memberOf(SELF)] });
  const advice = () => reportLines(PATHS, look(fixture)).join("\n");
  expect(advice()).toContain("this is the only member, so restore a snapshot");
  expect(advice()).not.toContain("--from-peers");
  fixture.disk.remove(PATHS.databasePath);
  expect(advice()).toMatch(/--from-peers.*If this is the only member, restore a snapshot/s);
});

test("inspect takes a database beyond the log for a log that lost entries", () => {
  const fixture = new RepairFixture();
  makeLog(fixture.disk, [2, 2, 2], { term: 2, vote: 0n, commit: 3 });
  makeDatabase(fixture.disk, PATHS.databasePath, { index: 9, term: 2 });
  expect(look(fixture)).toMatchObject({ damaged: "log" });
  expect(look(fixture).reason).toContain("lost synced entries");
});

test("inspect refuses what is no member, and a member that was removed", () => {
  expect(() => look(new RepairFixture())).toThrow("/data contains no member data");
  const fixture = new RepairFixture();
  makeLog(fixture.disk, [2, 2, 2], { term: 2, vote: 0n, commit: 3 });
  makeDatabase(fixture.disk, PATHS.databasePath, { index: 3, term: 2, removed: [SELF] });
  expect(() => look(fixture)).toThrow("was removed");
});

test("replaceDatabase puts a state that the log reaches in place, and keeps log and damaged file", async () => {
  const fixture = RepairFixture.whole();
  fixture.rotDatabase();
  fixture.peers.statusList = [statusOf(0xa2n, 47)];
  fixture.peers.serve("e2", { index: 47, term: 3 });
  await repairDatabase(fixture);
  const after = look(fixture);
  expect(after).toMatchObject({ damaged: "nothing", database: { index: 47, term: 3 } });
  expect(after.log).toMatchObject({ report: { lastIndex: 50, hardState: { vote: 0xa2n } } });
  const names = fixture.disk.list(PATHS.snapshotDirectory);
  expect(names.filter((name) => name.startsWith("db.damaged-"))).toHaveLength(1);
  expect(names).toHaveLength(2);
});

test("replaceDatabase goes on from a state beyond the log as from a received snapshot", async () => {
  const fixture = RepairFixture.whole();
  fixture.rotDatabase();
  fixture.peers.statusList = [statusOf(0xa3n, 90)];
  fixture.peers.serve("e3", { index: 90, term: 6 });
  await repairDatabase(fixture);
  expect(look(fixture)).toMatchObject({ damaged: "nothing", database: { index: 90, term: 6 } });
  const options = { disk: fixture.disk, directory: PATHS.walDirectory };
  const { log, recovered } = WriteAheadLog.open(options, 90, 0);
  expect(recovered.previous).toEqual({ index: 90, term: 6 });
  expect(recovered.entries).toEqual([]);
  // The new term has no vote yet. The member and cluster ids stay.
  expect(recovered.hardState).toEqual({ term: 6, vote: 0n, commit: 90 });
  expect(recovered.metadata).toEqual({ memberId: SELF, clusterId: CLUSTER });
  log.close();
});

test("replaceDatabase never forgets a vote of the term it is in", async () => {
  const fixture = RepairFixture.whole();
  fixture.rotDatabase();
  fixture.peers.statusList = [statusOf(0xa3n, 90)];
  fixture.peers.serve("e3", { index: 90, term: 4 });
  await repairDatabase(fixture);
  const { log } = look(fixture);
  expect(log).toMatchObject({ report: { hardState: { term: 4, vote: 0xa2n, commit: 90 } } });
});

test("replaceDatabase drops entries that the cluster went on without, never committed ones", async () => {
  const uncommitted = RepairFixture.whole();
  uncommitted.rotDatabase();
  uncommitted.peers.statusList = [statusOf(0xa2n, 49)];
  uncommitted.peers.serve("e2", { index: 49, term: 5 });
  await repairDatabase(uncommitted);
  expect(look(uncommitted)).toMatchObject({ damaged: "nothing", database: { index: 49, term: 5 } });
  const committed = RepairFixture.whole();
  committed.rotDatabase();
  const before = filesOf(committed);
  committed.peers.statusList = [statusOf(0xa2n, 47)];
  committed.peers.serve("e2", { index: 47, term: 5 });
  expect(await problemOf(repairDatabase(committed))).toContain("histories have diverged");
  expect(filesOf(committed)).toBe(before);
});

test("replaceDatabase refuses what does not fit, and then changes nothing", async () => {
  const cases: [string, (peers: FakePeers) => void][] = [
    ["it broke", (peers) => peers.images.delete("e2")],
    [
      "has no record of member a1",
      (peers) => peers.serve("e2", { index: 47, term: 3, members: [] }),
    ],
    ["was removed", (peers) => peers.serve("e2", { index: 47, term: 3, removed: [SELF] })],
    ["no member responds", (peers) => peers.statusList.splice(0)],
    [
      "belongs to cluster c2",
      (peers) => peers.statusList.push({ ...statusOf(0xa3n, 50), clusterId: 0xc2n }),
    ],
    ["is running at e1", (peers) => peers.statusList.push(statusOf(SELF, 50))],
    [
      "every member that responds",
      (peers) => peers.statusList.splice(0, 1, { ...statusOf(0xa2n, 47), corrupt: [0xa2n] }),
    ],
    [
      "names no member",
      (peers) => peers.statusList.splice(0, 1, { ...statusOf(0xa2n, 47), corrupt: [0n] }),
    ],
    [
      "page",
      (peers) =>
        peers.images.set(
          "e2",
          peers.images.get("e2")!.map((byte, i) => (i < 9000 ? byte : byte ^ 0x55)),
        ),
    ],
  ];
  for (const [reason, change] of cases) {
    const fixture = RepairFixture.whole();
    fixture.rotDatabase();
    fixture.peers.statusList = [statusOf(0xa2n, 47)];
    fixture.peers.serve("e2", { index: 47, term: 3 });
    change(fixture.peers);
    const before = filesOf(fixture);
    expect(await problemOf(repairDatabase(fixture))).toContain(reason);
    expect(filesOf(fixture)).toBe(before);
  }
});

test.each([
  ["the same history", "entry 2".repeat(20), "nothing"],
  ["another history", "another command", "database"],
])(
  "replaceDatabase compares a database with %s that is ahead of the log",
  async (_name, firstCommand, damaged) => {
    const fixture = RepairFixture.whole();
    fixture.rotDatabase();
    fixture.peers.serve("e3", { index: 90, term: 3, firstCommand });
    const before = filesOf(fixture);
    if (damaged === "nothing") await repairDatabase(fixture);
    else {
      expect(await problemOf(repairDatabase(fixture))).toMatch(/diverged.*--replace=member/s);
      expect(filesOf(fixture)).toBe(before);
    }
    expect(look(fixture).damaged).toBe(damaged);
  },
);

test("replaceDatabase skips a peer that is known to have diverged, and keeps the record", async () => {
  const fixture = RepairFixture.whole();
  const records = () => new DivergenceRecords(fixture.disk, PATHS.dataDirectory);
  records().add(0xa3n, 7);
  for (const endpoint of ["e2", "e3"]) fixture.peers.serve(endpoint, { index: 47, term: 3 });
  await repairDatabase(fixture);
  expect([fixture.peers.calls, records().peers()]).toEqual([["fetch e2"], [0xa3n]]);
});

test("replaceDatabase leaves room for a segment of the log", async () => {
  const fixture = RepairFixture.whole();
  const { disk, peers } = fixture;
  peers.serve("e3", { index: 47, term: 3 });
  disk.capacityBytes = disk.usedBytes() + peers.images.get("e3")!.length + SEGMENT_BYTES - 1;
  const before = filesOf(fixture);
  await expect(repairDatabase(fixture)).rejects.toThrow("not enough space");
  expect(filesOf(fixture)).toBe(before);
  disk.capacityBytes++;
  await repairDatabase(fixture);
  expect(look(fixture).database).toMatchObject({ index: 47 });
});

test("replaceDatabase asks the next member where the first has nothing that fits", async () => {
  const fixture = RepairFixture.whole();
  fixture.rotDatabase();
  fixture.peers.statusList = [statusOf(0xa2n, 47), { ...statusOf(0xa3n, 60), corrupt: [0xa3n] }];
  fixture.peers.serve("e2", { index: 47, term: 3 });
  fixture.peers.serve("e3", { index: 60, term: 3 });
  await repairDatabase(fixture);
  expect(fixture.peers.calls).toEqual(["fetch e2"]);
  const second = RepairFixture.whole();
  second.rotDatabase();
  second.peers.serve("e2", { index: 47, term: 3 });
  await repairDatabase(second);
  expect(second.peers.calls).toEqual(["fetch e3", "fetch e2"]);
});

/** Repeats the test with a power failure after each operation in turn, and once without. */
async function cutEverywhere(
  make: () => RepairFixture,
  run: (fixture: RepairFixture) => Promise<void>,
  check: (fixture: RepairFixture) => void,
): Promise<number> {
  for (let operations = 1; ; operations++) {
    const fixture = make();
    fixture.disk.crashAfter = fixture.disk.operationCount + operations;
    let isCut = false;
    try {
      await run(fixture);
    } catch (error) {
      if (!(error instanceof PowerCut)) throw error;
      isCut = true;
    }
    if (isCut) {
      fixture.disk.crash(operations);
      await run(fixture);
    }
    check(fixture);
    if (!isCut) return operations;
  }
}

test("replaceDatabase ends well after the power went at any step", async () => {
  for (const index of [47, 90]) {
    const make = () => {
      const fixture = RepairFixture.whole();
      fixture.rotDatabase();
      fixture.peers.statusList = [statusOf(0xa2n, index)];
      fixture.peers.serve("e2", { index, term: index === 47 ? 3 : 5 });
      return fixture;
    };
    const run = async (fixture: RepairFixture) => {
      const found = look(fixture);
      if (found.damaged !== "nothing") await replaceDatabase(fixture.parts, found);
    };
    const steps = await cutEverywhere(make, run, (fixture) => {
      expect(look(fixture)).toMatchObject({ damaged: "nothing", database: { index } });
    });
    expect(steps).toBeGreaterThan(index === 47 ? 5 : 10);
  }
});

test("a power cut at any step of an automatic repair leaves files that start or repair again", async () => {
  for (const index of [47, 90]) {
    const term = index === 47 ? 3 : 4;
    const make = () => {
      const fixture = RepairFixture.whole();
      fixture.rotDatabase();
      fixture.disk.open(`${PATHS.snapshotDirectory}/index.cairn`, { create: true }).close();
      fixture.syncAll();
      return fixture;
    };
    const run = async (fixture: RepairFixture) => {
      const { disk } = fixture;
      const logger = new RecordingLogger();
      adoptReceivedSnapshot({ disk, logger, ...PATHS, hasLog: true });
      const { damaged, log } = look(fixture);
      expect(disk.exists(PATHS.databasePath)).toBe(true);
      if (damaged === "nothing" || log.kind !== "whole") return;
      makeDatabase(disk, fetchedPath(PATHS), { index, term });
      const state = checkDatabase(disk, fetchedPath(PATHS));
      expect(await installDatabase(disk, PATHS, state, () => {})).toBeString();
    };
    const steps = await cutEverywhere(make, run, (fixture) => {
      expect(look(fixture)).toMatchObject({
        damaged: "nothing",
        database: { index },
        log: { report: { hardState: { term: 4, vote: 0xa2n } } },
      });
      expect(fixture.disk.list(PATHS.snapshotDirectory)).not.toContain("index.cairn");
    });
    expect(steps).toBeGreaterThan(10);
  }
});

function damagedLog(): RepairFixture {
  const fixture = RepairFixture.whole();
  fixture.rotLog();
  return fixture;
}

test("replaceMember takes the old member out, a new one in, and makes its files", async () => {
  const fixture = damagedLog();
  await replaceMember(fixture.parts, look(fixture), "");
  const [url] = memberOf(SELF).peerUrls;
  expect(fixture.peers.calls).toEqual(["remove a1", `add b1 ${url}`]);
  const after = look(fixture);
  expect(after).toMatchObject({
    damaged: "nothing",
    database: { index: 0, members: [] },
    log: { report: { metadata: { memberId: 0xb1n, clusterId: CLUSTER }, lastIndex: 0 } },
  });
  const { disk } = fixture;
  expect(disk.list(PATHS.dataDirectory).filter((name) => name.includes("damaged"))).toHaveLength(1);
  const joining = new TextDecoder().decode(disk.contents(`${PATHS.memberDirectory}/joining.json`));
  expect(joining.trim().split("\n")).toHaveLength(2);
  expect(disk.exists(`${PATHS.dataDirectory}/repair-under-way.json`)).toBe(false);
});

test("replaceMember accepts the holder of a witness as a quorum, and adds a learner", async () => {
  const fixture = damagedLog();
  const { peers } = fixture;
  peers.memberList.pop();
  peers.statusList.splice(1);
  expect(await problemOf(replaceMember(fixture.parts, look(fixture), ""))).toContain("quorum of 2");
  peers.statusList[0].isHolder = true;
  await replaceMember(fixture.parts, look(fixture), "");
  expect(peers.memberList.at(-1)).toMatchObject({ id: 0xb1n, isLearner: true });
  expect(fixture.lines.at(-1)).toEndWith("member promote b1 --endpoints http://m2:2379");
});

test("replaceMember refuses without a majority, without a name, and where the member runs", async () => {
  const cases: [string, string, (fixture: RepairFixture) => void][] = [
    ["a quorum of 2", "", ({ peers }) => peers.statusList.splice(1)],
    [
      "a quorum of 2",
      "",
      ({ peers }) => peers.statusList.splice(1, 1, { ...statusOf(0xa3n, 9), hasLeader: false }),
    ],
    ["is running", "", ({ peers }) => peers.statusList.push(statusOf(SELF, 1))],
    ["specify it with --name", "", ({ disk }) => disk.remove(PATHS.walDirectory)],
    ["no member named other", "other", ({ disk }) => disk.remove(PATHS.walDirectory)],
    ["whose name is m1", "other", () => {}],
    ["no member a1", "", ({ peers }) => peers.memberList.shift()],
  ];
  for (const [reason, name, change] of cases) {
    const fixture = damagedLog();
    change(fixture);
    expect(await problemOf(replaceMember(fixture.parts, look(fixture), name))).toContain(reason);
    expect(fixture.peers.calls).toEqual([]);
    expect(fixture.disk.list(PATHS.dataDirectory)).toEqual(["member"]);
  }
});

test("replaceMember finds the member by its name where the log is gone", async () => {
  const fixture = RepairFixture.whole();
  fixture.disk.remove(PATHS.walDirectory);
  await replaceMember(fixture.parts, look(fixture), "m1");
  expect(fixture.peers.calls[0]).toBe("remove a1");
  expect(fixture.lines).toContainEqual(expect.stringMatching(/^kept the previous files as /));
});

test("replaceMember finds the member in a snapshot file where the log is gone", async () => {
  const fixture = RepairFixture.whole();
  const { disk } = fixture;
  const configuration = { voters: [SELF, 0xa2n], learners: [0xa3n] };
  const snapshot = { index: 30, term: 1, memberId: SELF, clusterId: CLUSTER, configuration };
  saveSnapshotFile(disk, PATHS.snapshotDirectory, snapshot, (error) => expect(error).toBeNull());
  disk.remove(PATHS.walDirectory);
  const lines = reportLines(PATHS, look(fixture));
  expect(lines[0]).toEndWith(" a1");
  expect(lines.find((line) => line.startsWith("snapshot "))).toEndWith(
    "0000000000000001-000000000000001e.snap: entry 30 of term 1, voters a1 a2, learners a3",
  );
  await replaceMember(fixture.parts, look(fixture), "");
  expect(fixture.peers.calls[0]).toBe("remove a1");
});

test.each([[[]], [[PATHS.walDirectory]]])(
  "replaceMember adds one member only after a power cut anywhere; mount points: %j",
  async (mountPoints) => {
    const newFixture = () => {
      const fixture = damagedLog();
      fixture.disk.mountPoints.push(...mountPoints);
      return fixture;
    };
    const run = async (fixture: RepairFixture) => {
      if (await resumeReplacement(fixture.parts)) return;
      const found = look(fixture);
      if (found.damaged !== "nothing") await replaceMember(fixture.parts, found, "");
    };
    const steps = await cutEverywhere(newFixture, run, (fixture) => {
      const { log } = look(fixture);
      expect(log).toMatchObject({ kind: "whole", report: { metadata: { memberId: 0xb1n } } });
      expect(fixture.peers.memberList.map(({ id }) => id)).toEqual([0xa2n, 0xa3n, 0xb1n]);
      expect(fixture.disk.exists(`${PATHS.dataDirectory}/repair-under-way.json`)).toBe(false);
    });
    expect(steps).toBeGreaterThan(30);
  },
);

// Tests conversions that are cut off after every disk operation: either etcd still finds its log,
// or the next start of cairn continues. Also tests the refusals, which change nothing.
import { expect, test as quickTest } from "bun:test";
import { long } from "../../../test/support/marks.ts";
import { encoded } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import type { Database } from "../../database/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { PowerCut } from "../../io/testing/fault-disk.ts";
import {
  encodeEtcdEntry,
  encodeLogMetadata,
  encodeLogSnapshot,
  encodeLogState,
} from "../../migrate/generated/messages.ts";
import { isEtcdLog } from "../../migrate/index.ts";
import { LogFileWriter, RecordType } from "../../migrate/log-record.ts";
import { membershipToEtcd } from "../../migrate/member-change.ts";
import { newSnapshotFile, snapshotFileName } from "../../migrate/snapshot-file.ts";
import { ETCD_LOG_BYTES } from "../../migrate/testing/etcd-log-bytes.ts";
import { newWorld, testMemberOptions } from "../../server/testing/stand-ins.ts";
import { encodeMember, Membership } from "../../state/cluster/index.ts";
import type { MemberChange } from "../../state/machine/index.ts";
import { bootstrap } from "./bootstrap.ts";
import { wasRestored } from "./restored-revision.ts";
import { takeOverEtcd } from "./take-over.ts";

const { test } = long;

const WAL = "/data/member/wal";
const SNAPSHOTS = "/data/member/snap";
const MEMBER = 0x8e9e05c52164694dn;

type Change = (database: Database) => void;

const CHANGED_LOG = ETCD_LOG_BYTES.map((byte, i) => (i === 100 ? byte ^ 1 : byte));

/** Makes the directory of an etcd whose database holds everything up to entry 4. */
function etcdWorld(change: Change = () => {}, log: Uint8Array = ETCD_LOG_BYTES) {
  const world = newWorld();
  const { disk } = world;
  for (const directory of [WAL, SNAPSHOTS]) disk.makeDirectory(directory);
  const write = (path: string, bytes: Uint8Array): void => {
    const file = disk.open(path, { create: true });
    file.writeAt(bytes, 0, bytes.length, 0);
    file.syncNow();
    file.close();
  };
  write(`${WAL}/0000000000000000-0000000000000000.wal`, log);
  write(`${SNAPSHOTS}/0000000000000001-0000000000000001.snap`, Uint8Array.of(8, 0));
  const database = openTestDatabase(disk, `${SNAPSHOTS}/db`);
  const member = { id: MEMBER, peerUrls: ["http://localhost:2380"], name: "default" };
  const row = encodeMember({ ...member, clientUrls: [], isLearner: false });
  database.put("members", utf8("8e9e05c52164694d"), utf8(row));
  database.setApplied(4, 2);
  change(database);
  database.commitNow();
  database.close();
  for (const directory of ["", "/data", "/data/member", WAL, SNAPSHOTS]) {
    disk.syncDirectory(directory);
  }
  return { ...world, options: () => testMemberOptions(disk, world.clock) };
}

function checkStarted(
  { options, disk }: ReturnType<typeof etcdWorld>,
  aside = `${WAL}.etcd`,
): void {
  const started = bootstrap(options());
  expect([started.memberId, started.clusterId]).toEqual([MEMBER, 0xcdf818194e3a8c32n]);
  expect(started.hardState).toEqual({ term: 2, vote: MEMBER, commit: 6 });
  expect(started.entries.map(({ index }) => index)).toContainAllValues([5, 6]);
  expect(started.database.appliedIndex()).toBe(4);
  started.wal.close();
  started.database.close();
  expect(isEtcdLog(disk, aside)).toBe(true);
  expect(disk.exists(`${SNAPSHOTS}/0000000000000001-0000000000000001.snap.etcd`)).toBe(true);
}

/** Cuts a conversion off after every disk operation. Each next start must pass `check`. */
async function cutAnywhere(
  newEtcd: () => ReturnType<typeof etcdWorld>,
  canExchange: boolean,
  check: (world: ReturnType<typeof etcdWorld>) => void,
): Promise<void> {
  let cuts = 0;
  for (let cut = 1; ; cut++) {
    const world = newEtcd();
    const { disk, options } = world;
    disk.canExchange = canExchange;
    disk.crashAfter = disk.operationCount + cut;
    const isCut = await takeOverEtcd(options()).then(
      () => false,
      (error) => {
        if (!(error instanceof PowerCut)) throw error;
        return true;
      },
    );
    if (!isCut) {
      disk.crashAfter = Number.POSITIVE_INFINITY;
      check(world);
      break;
    }
    cuts++;
    disk.crash(cut);
    // Without any log, etcd would begin a new cluster.
    if (canExchange) expect(disk.exists(WAL)).toBe(true);
    await takeOverEtcd(options());
    check(world);
  }
  expect(cuts).toBeGreaterThan(15);
}

for (const canExchange of [true, false]) {
  test(`a takeover cut off anywhere is one or the other, exchanging names: ${canExchange}`, async () => {
    await cutAnywhere(() => etcdWorld(), canExchange, checkStarted);
  });

  test(`members that etcd's database has wrong are corrected after a cut anywhere, too: ${canExchange}`, async () => {
    const configuration = { voters: [MEMBER], learners: [] };
    const log = logUpTo4((writer) => {
      writer.add(
        RecordType.snapshot,
        encoded(encodeLogSnapshot, { index: 4, term: 2, configuration }),
      );
      writer.add(RecordType.state, encoded(encodeLogState, { term: 2, vote: 0n, commit: 4 }));
    });
    const callLearner = (database: Database): void => {
      const member = { id: MEMBER, peerUrls: [], name: "", clientUrls: [], isLearner: true };
      database.put("members", utf8("8e9e05c52164694d"), utf8(encodeMember(member)));
    };
    const check = ({ options }: ReturnType<typeof etcdWorld>): void => {
      const started = bootstrap(options());
      expect(started.configuration).toEqual(configuration);
      started.wal.close();
      started.database.close();
    };
    await cutAnywhere(() => etcdWorld(callLearner, log), canExchange, check);
  });
}

test("a log on a mount point is converted inside it, also after a cut anywhere", async () => {
  const onMountPoint = () => {
    const world = etcdWorld();
    world.disk.makeDirectory(`${WAL}/lost+found`);
    world.disk.mountPoints.push(WAL);
    return world;
  };
  await cutAnywhere(onMountPoint, true, (world) => {
    checkStarted(world, `${WAL}/wal.etcd`);
    expect(world.disk.list("/data/member")).toEqual(["snap", "wal"]);
    expect(world.disk.list(WAL)).toContain("lost+found");
    expect(world.disk.list(WAL)).not.toContain("wal.cairn");
  });
});

test("without a snapshot file the log tells who belongs to the cluster", async () => {
  const log = logUpTo4((writer) => {
    addChange(writer, 5, "add-learner", 6n);
    addChange(writer, 6, "promote", 6n);
    addChange(writer, 7, "add-learner", 7n);
    addChange(writer, 8, "remove", 7n);
    writer.add(RecordType.state, encoded(encodeLogState, { term: 2, vote: 0n, commit: 8 }));
  });
  const { options } = etcdWorld((database) => {
    for (const [id, url] of [
      [6n, "http://old:1"],
      [7n, "http://m7:1"],
    ] as const) {
      const row = { id, peerUrls: [url], name: "", clientUrls: [], isLearner: true };
      database.put("members", utf8(id.toString(16)), utf8(encodeMember(row)));
    }
    database.setApplied(8, 2);
  }, log);
  await takeOverEtcd(options());
  const started = bootstrap(options());
  expect(started.configuration).toEqual({ voters: [6n, MEMBER], learners: [] });
  const membership = new Membership(started.database);
  expect(membership.member(6n)!.peerUrls).toEqual(["http://m6:1"]);
  expect(membership.removedIds()).toEqual([7n]);
});

test("a snapshot of etcd 3.4 has its members in its file alone", async () => {
  const log = logUpTo4((writer) => {
    writer.add(RecordType.state, encoded(encodeLogState, { term: 2, vote: 0n, commit: 4 }));
    writer.add(RecordType.snapshot, encoded(encodeLogSnapshot, { index: 4, term: 2 }));
  });
  const { disk, options } = etcdWorld(() => {}, log);
  const before = disk.operationCount;
  const refusal = "cannot determine the cluster membership at entry 4";
  await expect(takeOverEtcd(options())).rejects.toThrow(refusal);
  expect(disk.operationCount).toBe(before);
  const configuration = { voters: [6n, MEMBER], learners: [] };
  const row = { peerUrls: ["http://m:1"], name: "m", clientUrls: [], isLearner: false };
  const members = configuration.voters.map((id) => ({ ...row, id }));
  const bytes = newSnapshotFile({ index: 4, term: 2, configuration }, members, [7n], "3.4.0");
  const file = disk.open(`${SNAPSHOTS}/${snapshotFileName(2, 4)}`, { create: true });
  file.writeAt(bytes, 0, bytes.length, 0);
  file.close();
  await takeOverEtcd(options());
  const started = bootstrap(options());
  expect(started.configuration).toEqual(configuration);
  const membership = new Membership(started.database);
  expect([membership.member(6n), membership.removedIds()]).toEqual([members[0], [7n]]);
});

/**
 * Returns a log with the member's addition, empty entries 2 to 4, and the entries that `add`
 * writes.
 */
function logUpTo4(add: (writer: LogFileWriter) => void): Uint8Array {
  const writer = new LogFileWriter();
  writer.add(RecordType.metadata, encoded(encodeLogMetadata, { memberId: MEMBER, clusterId: 2n }));
  addChange(writer, 1, "add-voter", MEMBER);
  for (const index of [2, 3, 4]) addEntry(writer, index);
  add(writer);
  return writer.take();
}

function addChange(writer: LogFileWriter, index: number, change: MemberChange, id: bigint): void {
  const attributes = { name: "", peerUrls: [`http://m${id}:1`], clientUrls: [] };
  const member = { id, ...attributes, isLearner: change === "add-learner" };
  const data = membershipToEtcd({ change, member, learnersMax: 1, origin: 0, requestId: 0 });
  writer.add(RecordType.entry, encoded(encodeEtcdEntry, { type: 1, term: 2, index, data }));
}

function addEntry(writer: LogFileWriter, index: number): void {
  const data = new Uint8Array(0);
  writer.add(RecordType.entry, encoded(encodeEtcdEntry, { type: 0, term: 2, index, data }));
}

const REFUSED: readonly (readonly [text: string, change: Change, log?: Uint8Array])[] = [
  [
    "a downgrade is in progress",
    (database) => database.put("cluster", utf8("downgrade"), utf8('{"enabled":true}')),
  ],
  [
    "invalid downgrade",
    (database) => database.put("cluster", utf8("clusterVersion"), utf8("9.0.0")),
  ],
  [
    "permanently removed",
    (database) => database.setApplied(6, 2),
    logUpTo4((writer) => {
      addChange(writer, 5, "add-voter", 7n);
      addChange(writer, 6, "remove", MEMBER);
    }),
  ],
  ["but the log ends at 6", (database) => database.setApplied(7, 2)],
  ["has term 3 in the database but term 2 in the log", (database) => database.setApplied(5, 3)],
  ["crc mismatch", () => {}, CHANGED_LOG],
];

for (const [text, change, log] of REFUSED) {
  test(`a takeover is refused and changes nothing: ${text}`, async () => {
    const { disk, options } = etcdWorld(change, log);
    const before = disk.operationCount;
    await expect(takeOverEtcd(options())).rejects.toThrow(text);
    expect(disk.operationCount).toBe(before);
    expect(isEtcdLog(disk, WAL)).toBe(true);
  });
}

test("a snapshot that a leader had sent to the etcd becomes the database", async () => {
  const configuration = { voters: [MEMBER], learners: [] };
  const log = logUpTo4((writer) => {
    writer.add(
      RecordType.snapshot,
      encoded(encodeLogSnapshot, { index: 9, term: 2, configuration }),
    );
    addEntry(writer, 10);
    writer.add(RecordType.state, encoded(encodeLogState, { term: 2, vote: 0n, commit: 9 }));
  });
  const { disk, options } = etcdWorld(() => {}, log);
  await expect(takeOverEtcd(options())).rejects.toThrow("the database ends at entry 4");
  const other = etcdWorld((database) => database.setApplied(9, 2));
  const from = other.disk.open(`${SNAPSHOTS}/db`, { readOnly: true });
  const bytes = new Uint8Array(from.sizeBytes());
  from.readAt(bytes, 0, bytes.length, 0);
  const received = disk.open(`${SNAPSHOTS}/0000000000000009.snap.db`, { create: true });
  received.writeAt(bytes, 0, bytes.length, 0);
  received.close();
  await takeOverEtcd(options());
  const started = bootstrap(options());
  expect(started.database.appliedIndex()).toBe(9);
  expect(started.entries.map(({ index }) => index)).toEqual([10]);
  expect(started.configuration).toEqual(configuration);
});

quickTest("a log without a snapshot is not from etcd's restore", async () => {
  const { disk, options } = etcdWorld();
  await takeOverEtcd(options());
  expect(wasRestored(disk, WAL)).toBe(false);
});

quickTest.each([1, 2])("only a snapshot of term 1 is from etcd's restore: %d", async (term) => {
  const writer = new LogFileWriter();
  const configuration = { voters: [MEMBER], learners: [] };
  writer.add(RecordType.metadata, encoded(encodeLogMetadata, { memberId: MEMBER, clusterId: 2n }));
  writer.add(RecordType.snapshot, encoded(encodeLogSnapshot, { index: 4, term, configuration }));
  writer.add(RecordType.state, encoded(encodeLogState, { term, vote: 0n, commit: 4 }));
  const { disk, options } = etcdWorld((database) => database.setApplied(4, term), writer.take());
  await takeOverEtcd(options());
  expect(wasRestored(disk, WAL)).toBe(term === 1);
});

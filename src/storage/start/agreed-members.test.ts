// Tests that the database's members are corrected if they differ from those that raft agreed on.
import { expect, test } from "bun:test";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { ENTRY_COMMAND, ENTRY_MEMBERSHIP, type Entry } from "../../raft/index.ts";
import { newWorld } from "../../server/testing/stand-ins.ts";
import { type Member, Membership } from "../../state/cluster/index.ts";
import { encodeMembershipEntry, type MemberChange } from "../../state/machine/index.ts";
import { type RaftSnapshot, saveSnapshotFile, WriteAheadLog } from "../../wal/index.ts";
import { configurationOf } from "../install/snapshot-metadata.ts";
import { correctByLog } from "./agreed-members.ts";

const METADATA = { memberId: 1n, clusterId: 9n };

function member(id: bigint, isLearner = false): Member {
  return { id, peerUrls: [`http://m${id}:1`], name: `m${id}`, clientUrls: [], isLearner };
}

type Change = readonly [change: MemberChange, member: Member];

/** Returns a log with a command at index 1, followed by these changes. */
function logOf(changes: readonly Change[]): Entry[] {
  const numbers = { learnersMax: 1, origin: 0, requestId: 0 };
  const entries: Entry[] = [{ term: 1, index: 1, kind: ENTRY_COMMAND, data: new Uint8Array(9) }];
  for (const [change, subject] of changes) {
    const data = encodeMembershipEntry({ change, member: subject, ...numbers });
    entries.push({ term: 1, index: entries.length + 1, kind: ENTRY_MEMBERSHIP, data });
  }
  return entries;
}

interface Case {
  readonly database: readonly Member[];
  readonly removed?: readonly bigint[];
  /** Members in the snapshot file, which is at entry 1 unless `of` changes it; null for no file. */
  readonly snapshot: readonly Member[] | null;
  readonly of?: Partial<RaftSnapshot>;
  readonly changes?: readonly Change[];
  readonly appliedIndex?: number;
}

function correct(given: Case) {
  const { disk } = newWorld();
  const [snapshotDirectory, walDirectory] = ["/data/snap", "/data/wal"];
  disk.makeDirectory(snapshotDirectory);
  const entries = logOf(given.changes ?? []);
  const hardState = { term: 1, vote: 0n, commit: entries.length };
  const options = { disk, directory: walDirectory, segmentBytes: 64 << 10 };
  WriteAheadLog.create(options, METADATA, { entries, hardState }).close();
  if (given.snapshot !== null) {
    const configuration = configurationOf(given.snapshot);
    const snapshot = { index: 1, term: 1, ...METADATA, configuration, ...given.of };
    saveSnapshotFile(disk, snapshotDirectory, snapshot, (error) => expect(error).toBeNull());
  }
  const database = openTestDatabase(disk);
  const membership = new Membership(database);
  for (const id of given.removed ?? []) membership.remove(id);
  for (const each of given.database) membership.add(each);
  const logger = new RecordingLogger();
  const index = correctByLog({
    disk,
    logger,
    snapshotDirectory,
    walDirectory,
    membership,
    metadata: METADATA,
    appliedIndex: given.appliedIndex ?? entries.length,
  });
  // Reads the members again, to check that the correction was stored.
  const stored = new Membership(database);
  const corrected = logger.lines.map(({ fields }) => Object.values(fields).join(" "));
  return { index, members: stored.members(), removed: stored.removedIds(), corrected };
}

test("a voter that the database calls a learner is a voter again (etcd#19557)", () => {
  const { members, corrected, index } = correct({
    database: [member(1n, true), member(2n)],
    snapshot: [member(1n), member(2n)],
  });
  expect(members).toEqual([member(1n), member(2n)]);
  expect(corrected).toEqual(["1 learner voter"]);
  expect(index).toBe(1);
});

test("the log is asked for what came after the snapshot file, up to the applied index", () => {
  const changes: Change[] = [
    ["promote", member(3n)],
    ["add-learner", member(4n, true)],
    ["remove", member(2n)],
    ["promote", member(4n)],
  ];
  const snapshot = [member(1n), member(2n), member(3n, true)];
  const database = [member(1n), member(2n), member(3n, true), member(4n, true)];
  const { members, corrected, removed } = correct({
    database,
    snapshot,
    changes,
    appliedIndex: 4,
  });
  expect(members).toEqual([member(1n), member(3n), member(4n, true)]);
  expect(removed).toEqual([2n]);
  expect(corrected).toEqual(["3 learner voter", "2 voter not a member"]);
});

test("a member that the others count on comes back, without the URLs that nobody knows", () => {
  const { members, removed, corrected } = correct({
    database: [member(1n)],
    removed: [2n, 3n],
    snapshot: [member(1n), member(2n)],
  });
  expect(members).toEqual([member(1n), { ...member(2n), name: "", peerUrls: [] }]);
  expect(removed).toEqual([3n]);
  expect(corrected).toEqual(["2 not a member voter"]);
});

test("without a snapshot file the whole log counts, with the URLs in it", () => {
  const moved = { ...member(2n), peerUrls: ["http://moved:1"] };
  const changes: Change[] = [
    ["add-voter", member(1n)],
    ["add-learner", member(2n, true)],
    ["promote", member(2n)],
    ["update", moved],
    ["add-learner", member(3n, true)],
    ["remove", member(3n)],
  ];
  const renamed = { ...member(1n), name: "other", clientUrls: ["http://c:1"] };
  const database = [renamed, member(2n, true), member(3n, true)];
  const { members, removed, corrected } = correct({ database, snapshot: null, changes });
  expect(members).toEqual([renamed, moved]);
  expect(removed).toEqual([3n]);
  expect(corrected).toEqual(["2 learner voter", "3 learner not a member"]);
});

test("a member that was added and moved since the snapshot keeps its place", () => {
  const moved = { ...member(2n), peerUrls: ["http://moved:1"] };
  const changes: Change[] = [
    ["add-voter", member(2n)],
    ["update", moved],
  ];
  const database = [member(1n), moved];
  const { members, corrected } = correct({ database, snapshot: [member(1n)], changes });
  expect(members).toEqual(database);
  expect(corrected).toEqual([]);
});

test("an addition that was refused, and one of a removed member, stay refused", () => {
  const taken = { ...member(3n), peerUrls: member(2n).peerUrls };
  const changes: Change[] = [
    ["add-voter", taken],
    ["remove", member(2n)],
    ["add-voter", member(2n)],
  ];
  const { members, corrected } = correct({
    database: [member(1n)],
    removed: [2n],
    changes,
    snapshot: [member(1n), member(2n)],
  });
  expect(members).toEqual([member(1n)]);
  expect(corrected).toEqual([]);
});

test.each([
  ["another member's file", { memberId: 2n }],
  ["another cluster's file", { clusterId: 8n }],
  ["a file that is ahead of the database", { index: 2 }],
  ["a file that the log does not go on from", { index: 0, term: 7 }],
])("%s corrects nothing", (_name, of) => {
  const database = [member(1n, true), member(2n)];
  const { members } = correct({ database, snapshot: [member(1n), member(2n)], of });
  expect(members).toEqual(database);
});

// Tests where each kind of corruption is located and how it is described. The batches begin at offsets 0, 288, 504 and
// 720. The records of the second one are at 384 and 416, and its directory is at 456.
import { describe, expect, test } from "bun:test";
import { runSteps } from "../base/budget.ts";
import { ENTRY_MEMBERSHIP } from "../base/entry-kind.ts";
import { DiskError } from "../io/index.ts";
import { withBudget } from "../io/testing/with-budget.ts";
import { readBatchHeader } from "./batch-header.ts";
import { advance, startState } from "./chain.ts";
import { membershipEntriesAfter } from "./entries-after.ts";
import { FLAG_MARK, FLAG_SEGMENT_START } from "./format.ts";
import { LogReader } from "./log-reader.ts";
import { seemsWithoutMembershipChange } from "./membership-look.ts";
import { newestSnapshotMark, readEntries } from "./recovery.ts";
import { headerAfterDamage, isAfter } from "./resume-point.ts";
import { segmentName } from "./segment-name.ts";
import { encodeSegmentStart } from "./segment-start.ts";
import { SegmentWindow } from "./segment-window.ts";
import { cutAt, DIRECTORY, entryAt, flipped, TestLog, withHeader } from "./testing/test-log.ts";
import { EMPTY_HARD_STATE } from "./types.ts";
import { WriteAheadLog } from "./write-ahead-log.ts";

const zeroed = (from, to) => (bytes) => bytes.fill(0, from, to);

/** Returns a log whose first segment has entries 1 to 3, and whose second one has entry 4. */
const twoSegments = () => new TestLog({ segmentBytes: 1032 }).commit(4);

const LINKS = ["offset", "bytes", "crc", "recordCount", "lastIndex", "lastTerm"];

test.each([
  ["found a batch from segment 4294967297", 288, withHeader(288, { segment: 2 ** 32 + 1 })],
  ["found a batch that belongs at offset 8", 288, withHeader(288, { offset: 8 })],
  [
    "found a segment start at the wrong position",
    288,
    withHeader(288, { flags: FLAG_SEGMENT_START }),
  ],
  ["found a segment start at the wrong position", 0, withHeader(0, { flags: 0 })],
  ["found a batch from another member's log", 288, withHeader(288, { logId: 3 })],
  ["found batch 1, expected batch 2", 288, withHeader(288, { number: 1 })],
  ...LINKS.map((field) => [
    "the batch does not link to the previous batch",
    288,
    withHeader(288, { previous: { [field]: 77 } }),
  ]),
  ["the batch header has invalid sizes", 288, withHeader(288, { bytes: 212 })],
  ["the batch header has invalid sizes", 288, withHeader(288, { recordCount: 3 })],
  [
    "record 1 of the batch starts beyond the end of the record area",
    416,
    withHeader(288, { bytes: 192 }),
  ],
  ["record 1 of the batch has an invalid length of 10 bytes", 416, withHeader(288, { bytes: 200 })],
  [
    "unexpected bytes between the records and the directory",
    288 + 96,
    withHeader(288, { recordCount: 0, directoryCrc: 0 }),
  ],
  [
    "the header of entry 1 of term 1 differs from its copy in the batch's directory",
    384,
    flipped(384),
  ],
  ["entry 1 of term 1 does not match its checksum", 384, flipped(415)],
  ["a record of kind 4 does not match its checksum", 416, flipped(441)],
  ["record 1 does not match its checksum", 416, flipped(441, 456)],
  ["the directory does not match its checksum", 456, flipped(456)],
])("a start, the check and the scrub all report: %s (offset %d)", (reason, offset, change) => {
  const world = twoSegments().edit(change);
  const finding = { file: world.path(), offset, reason };
  const openBefore = world.openFiles();
  expect(() => world.recover()).toThrow(expect.objectContaining({ ...finding, name: "WalDamage" }));
  expect(world.verify()).toMatchObject({ verdict: "clean", passedDamage: finding, lastIndex: 4 });
  expect(runSteps(world.log.scrub())).toEqual([finding]);
  expect(runSteps(new LogReader(world.disk, DIRECTORY, 0).read(4))).toBeNull();
  expect(membershipEntriesAfter(world.disk, DIRECTORY, { index: 0, term: 0 })).toBeNull();
  expect(world.openFiles()).toEqual(openBefore);
  expect(world.recover(3, 0).entries).toEqual([entryAt(4)]);
});

const NO_HEADER = "a batch header is corrupt or missing";
const LOST = "missing: batches 4 to 4, entries up to index 3";

test.each([
  [`${NO_HEADER}; ${LOST}`, NO_HEADER, 720, flipped(720)],
  [`${NO_HEADER}; ${LOST}`, NO_HEADER, 720, cutAt(815)],
  [`found a premature end marker; ${LOST}`, NO_HEADER, 720, withHeader(720, { flags: FLAG_MARK })],
  [
    "a batch of 216 bytes reaches beyond the end of the file",
    "the file is truncated",
    720,
    cutAt(816),
  ],
  ["the segment's first batch has no intact header", NO_HEADER, 0, flipped(9)],
])("an older segment that ends early is reported: %s", (reason, scrubbed, offset, change) => {
  const world = twoSegments().edit(change);
  const file = world.path();
  expect(() => world.recover()).toThrow(
    `write-ahead log is corrupt: ${file} at offset ${offset}: ${reason}. This data had been synced`,
  );
  expect(runSteps(world.log.scrub())).toEqual([{ file, offset, reason: scrubbed }]);
  expect(runSteps(new LogReader(world.disk, DIRECTORY, 2).read(4))).toBeNull();
});

test.each([[{ number: 9 }], [{ previous: { crc: 1 } }]])(
  "a segment must end with the batch that its successor names: %j",
  (fields) => {
    const world = twoSegments();
    world.edit(withHeader(0, fields), world.path(1));
    expect(() => world.recover()).toThrow(`${world.path()} at offset 936: ${NO_HEADER}`);
  },
);

test.each([
  ["the segment's first batch has no intact header", cutAt(95)],
  ["the directory does not match its checksum", zeroed(256, 1032)],
  ["the file is truncated", cutAt(1031)],
])("the latest segment is useless if %s", (reason, change) => {
  const world = twoSegments();
  const file = world.path(1);
  expect(world.edit(change, file).verify()).toMatchObject({
    verdict: "damaged",
    finding: { file, reason },
    closedInGoodOrder: false,
  });
  expect(() => newestSnapshotMark(world.disk, DIRECTORY)).toThrow(reason);
  expect(runSteps(world.log.scrub()).filter((finding) => finding.file !== file)).toEqual([]);
});

const PROOF =
  "batch 3 at offset 504 was written after this part of the log was synced; the affected entries begin after index 0 and end at 1";

test.each([
  [`a batch is missing; ${PROOF}`, 288, zeroed(288, 504)],
  [`entry 1 of term 1 does not match its checksum; ${PROOF}`, 288, flipped(415)],
  ["the header of the last batch changed after it was written", 504, flipped(520)],
  ["entry 2 of term 1 does not match its checksum", 600, flipped(700)],
])("synced data in the latest segment is corrupt: %s", (reason, offset, change) => {
  const world = new TestLog().commit(1).commit(1, 1500).edit(change);
  expect(() => world.recover()).toThrow(expect.objectContaining({ offset, reason }));
});

describe.each([
  ["zeros", () => {}],
  ["an idle mark", (log) => log.markSynced()],
  ["a closing mark", (log) => log.close()],
])("a batch that is written over %s", (name, end) => {
  const earlier = () => {
    const world = new TestLog().commit(1);
    end(world.log);
    return world.disk.contents(world.path());
  };
  const NOT_WRITTEN = "the header of the last batch was not written";
  const AFTER_MARK =
    "the last batch, which follows an earlier end marker, was only partially written";

  test.each([
    [0, 512, NOT_WRITTEN],
    [512, 1024, NOT_WRITTEN],
    [0, 1024, name === "zeros" ? NOT_WRITTEN : AFTER_MARK],
    [512, 4096, "an end marker was only partially written"],
    [1024, 1536, "entry 2 of term 1 does not match its checksum"],
    [2048, 2560, "record 0 does not match its checksum"],
  ])("is torn and wiped if bytes %d to %d are unchanged", (from, to, reason) => {
    const world = new TestLog().commit(1).commit(1, 1500);
    const file = world.path();
    world.edit((bytes) => bytes.set(earlier().subarray(from, to), from));
    const usedBytes = () => world.disk.contents(file).findLastIndex((byte) => byte !== 0) + 1 - 504;
    const bytes = Math.max(96, usedBytes());
    const openBefore = world.openFiles();
    expect(world.verify()).toMatchObject({
      verdict: "torn",
      finding: { file, offset: 504, reason },
      closedInGoodOrder: false,
    });
    const { recovered } = WriteAheadLog.open(world.options, 0);
    expect(recovered).toMatchObject({
      tornTail: { file, offset: 504, bytes, reason },
      cleanlyClosed: false,
      entries: [entryAt(1)],
    });
    expect(world.openFiles()).toEqual([...openBefore, file]);
    world.disk.crash(from);
    expect(usedBytes()).toBeLessThanOrEqual(0);
  });
});

test.each([[{ offset: 8 }], [{ segment: 1 }], [{ logId: 1 }], [{ number: 2 }]])(
  "a later header with %j does not prove that a torn batch was synced",
  (fields) => {
    const world = new TestLog().commit(2).edit(zeroed(288, 504)).edit(withHeader(504, fields));
    expect(world.verify().verdict).toBe("torn");
  },
);

test("the proof of a sync is found on both sides of the end of a read", () => {
  for (let size = 64_920; size < 65_080; size += 24) {
    const world = new TestLog({ segmentBytes: 70_000 })
      .commit(1, size)
      .commit(1)
      .edit(zeroed(288, 515));
    expect(world.verify()).toMatchObject({ verdict: "clean", firstIndex: 2 });
  }
});

test("a torn batch of more than a mebibyte is wiped completely, even if the file did not grow in full", () => {
  const world = new TestLog().commit(1, 1_200_000).edit(cutAt(1_100_000));
  const { recovered } = WriteAheadLog.open(world.options, 0);
  expect(recovered.tornTail.bytes).toBe(1_100_000 - 288);
  expect(
    Buffer.compare(
      world.disk.contents(world.path()).subarray(288),
      new Uint8Array(1_100_000 - 288),
    ),
  ).toBe(0);
});

test("a start looks 4 MiB behind the end of the log, and the check looks at everything", () => {
  const world = new TestLog().commit(1);
  world.disk.open(world.path()).writeAt(Uint8Array.of(1), 0, 1, 504 + (4 << 20));
  expect([world.verify().verdict, WriteAheadLog.open(world.options, 0).recovered.tornTail]).toEqual(
    ["torn", null],
  );
});

test("an unreadable segment is a finding for the check and the scrub, but an error for readers", () => {
  const world = twoSegments();
  const { disk, log } = world;
  const file = world.path();
  const failWith = (code) => {
    disk.refuse = (_, path) => (path === file ? code : null);
  };
  failWith("EIO");
  const finding = { file, offset: 0, reason: expect.stringContaining("injected failure") };
  expect([world.verify().passedDamage, ...runSteps(log.scrub())]).toEqual([finding, finding]);
  for (const read of [
    () => world.recover(),
    () => runSteps(new LogReader(disk, DIRECTORY, 0).read(4)),
    () => membershipEntriesAfter(disk, DIRECTORY, { index: 0, term: 0 }),
    () => seemsWithoutMembershipChange(disk, DIRECTORY, 0, 4),
  ])
    expect(read).toThrow(DiskError);
  expect(world.recover(3, 0).entries).toEqual([entryAt(4)]);
  failWith("EACCES");
  expect(() => world.verify()).toThrow(DiskError);
  expect(runSteps(log.scrub())).toEqual([]);
});

test("missing segments are named by a start that needs them, and are no finding of the scrub", () => {
  const world = new TestLog({ segmentBytes: 1032 }).commit(2, 50).commit(4, 100);
  const [first, second, third] = [0, 1, 2].map((at) => world.path(at));
  world.disk.remove(second);
  for (const log of [world.log, WriteAheadLog.open(world.options, 6).log])
    expect(runSteps(log.scrub())).toEqual([]);
  const expectRejection = (message) => {
    expect(() => world.recover()).toThrow(message);
    expect(membershipEntriesAfter(world.disk, DIRECTORY, { index: 0, term: 0 })).toBeNull();
    expect(seemsWithoutMembershipChange(world.disk, DIRECTORY, 0, 0)).toBe(false);
  };
  expectRejection(
    `${third} at offset 0: segments between ${segmentName(0, 1).file} and this one are missing`,
  );
  world.disk.remove(first);
  expectRejection(
    `${third} at offset 0: entries from 1 onward are needed, but the log begins at 5`,
  );
  world.disk.remove(third);
  expectRejection("the directory contains no segments");
});

test("the scrub pauses whenever its budget is spent", () => {
  const counts = [1, 1000].map((units) => {
    const steps = twoSegments().log.scrub();
    let count = 0;
    while (!withBudget(units, () => steps.next()).done) count++;
    return count;
  });
  expect(counts).toEqual([6, 2]);
});

test("the check passes several corrupt places, and describes the log behind the last one", () => {
  const world = new TestLog({ segmentBytes: 1032 })
    .commit(4)
    .write([entryAt(5, 2), entryAt(6, 3)], 5);
  world.log.close();
  const report = world.edit(flipped(415, 631)).edit(flipped(415), world.path(1)).verify();
  expect(report).toMatchObject({
    verdict: "clean",
    finding: null,
    passedDamage: { file: world.path(1) },
    segments: [segmentName(0, 1).file, segmentName(1, 4).file],
    previous: { index: 4, term: 1 },
    firstIndex: 5,
    lastIndex: 6,
    lastTerm: 3,
    closedInGoodOrder: true,
  });
  expect([3, 4, 5, 6, 7].map(report.termOf)).toEqual([-1, 1, 2, 3, -1]);
});

test.each([
  ["the header or the directory of a batch does not match its checksum", 504, 672],
  ["the header or the directory of a batch does not match its checksum", 504, 520],
  ["a record of kind 4 does not match its checksum", 632, 657],
])(
  "the latest hard state is needed even if its batch is applied: %s",
  (reason, offset, position) => {
    const world = new TestLog()
      .commit(2)
      .write([entryAt(3)])
      .write([entryAt(4)]);
    expect(readEntries(world.disk, DIRECTORY, 3)).toMatchObject({
      hardState: { commit: 2 },
      entries: [entryAt(4)],
    });
    world.edit(flipped(position));
    expect(() => world.recover(3)).toThrow(
      expect.objectContaining({ file: world.path(), offset, reason }),
    );
    expect(world.commit(1).recover(3).hardState.commit).toBe(5);
  },
);

test("a corrupt entry is named correctly beyond 32 bits", () => {
  const world = new TestLog();
  const [index, term] = [2 ** 40 + 3, 2 ** 33 + 5];
  world.log.replaceBySnapshot(index - 1, 1);
  world.write([]).write([entryAt(index, term, 5, ENTRY_MEMBERSHIP)]);
  expect(
    [index - 1, index].map((from) =>
      seemsWithoutMembershipChange(world.disk, DIRECTORY, from, index),
    ),
  ).toEqual([false, true]);
  expect(world.edit(flipped(630)).verify().finding.reason).toBe(
    `entry ${index} of term ${term} does not match its checksum`,
  );
});

test("a record that contradicts the log is corrupt at its own offset", () => {
  const world = new TestLog({}, { entries: [entryAt(1), entryAt(3)], hardState: EMPTY_HARD_STATE });
  expect(world.verify().finding).toEqual({
    file: world.path(),
    offset: 416,
    reason: "entry 3 follows entry 1",
  });
  expect(() => world.recover()).toThrow("entry 3 follows entry 1");
});

test("the check reports a commit index beyond the last entry", () => {
  const world = new TestLog(
    {},
    { entries: [entryAt(1)], hardState: { term: 1, vote: 0n, commit: 2 } },
  );
  const reason = "index 2 was committed, but the last entry is 1: synced entries are missing";
  expect(world.verify()).toMatchObject({
    verdict: "damaged",
    finding: { file: world.path(), offset: 504, reason },
  });
});

test("an unreadable segment is not blamed on the one before it", () => {
  const world = twoSegments();
  const file = world.path(1);
  world.disk.refuse = (_, path) => (path === file ? "EIO" : null);
  expect(runSteps(world.log.scrub())).toMatchObject([{ file }]);
});

test("a log is not resumed at a value that looks like a batch, unless the length of its own batch is unknown", () => {
  const resumedAfter = (change) => {
    const world = new TestLog().commit(1, 600).commit(1);
    world.edit((bytes) => {
      bytes.copyWithin(512, 288, 384);
    });
    world
      .edit(withHeader(512, { offset: 512, number: 9, previous: { lastIndex: 77 } }))
      .edit(change);
    const chain = startState();
    advance(chain, readBatchHeader(world.disk.contents(world.path()), 0));
    return headerAfterDamage(new SegmentWindow(world.disk.open(world.path())), chain).previous
      .lastIndex;
  };
  expect([flipped(), flipped(288), withHeader(288, { number: 1 })].map(resumedAfter)).toEqual([
    1, 77, 77,
  ]);
});

test("resume points are ordered by segment, and then by offset", () => {
  const points = [
    [1, null],
    [1, { offset: 8 }],
    [1, { offset: 16 }],
    [2, null],
  ].map(([segment, header]) => ({ segment, header }));
  for (const [at, point] of points.entries())
    expect(points.filter((other) => isAfter(point, other))).toEqual(points.slice(0, at));
});

test("a mark in the last bytes of a segment proves a sync, also behind a stray byte", () => {
  const world = new TestLog({ segmentBytes: 1032 }).commit(3);
  world.log.markSynced();
  world.edit(zeroed(720, 936)).edit(flipped(803));
  expect(() => world.recover()).toThrow("batch 5 at offset 936 was written after");
});

test("a changed batch that ends with its file is corrupt, and one that the file cuts off is torn", () => {
  const verdictAt = (length) =>
    new TestLog({ segmentBytes: 512 })
      .commit(1, 600)
      .edit(flipped(700))
      .edit(cutAt(length))
      .verify().verdict;
  expect([1104, 1103].map(verdictAt)).toEqual(["damaged", "torn"]);
});

test("a segment of another member is rejected even behind corruption", () => {
  const other = twoSegments().edit(flipped(720));
  const { bytes } = encodeSegmentStart(
    1,
    startState(),
    { memberId: 8n, clusterId: 6n },
    EMPTY_HARD_STATE,
    1032,
  );
  other.edit((content) => content.fill(0).set(bytes), other.path(1));
  expect(other.verify().finding.reason).toBe("the metadata belongs to another member");
});

// Tests that no reader of the log takes bytes that it did not get for valid ones, or for the end of the log.

import { expect, test } from "bun:test";
import { runSteps } from "../base/budget.ts";
import { ENTRY_MEMBERSHIP } from "../base/entry-kind.ts";
import { attempt } from "../io/index.ts";
import { readBatchHeader } from "./batch-header.ts";
import { membershipEntriesAfter } from "./entries-after.ts";
import { LogReader } from "./log-reader.ts";
import { seemsWithoutMembershipChange } from "./membership-look.ts";
import { recoverLog } from "./recovery.ts";
import { readFirstHeader } from "./segment-reader.ts";
import { findHardState } from "./skip-batches.ts";
import { stepBack } from "./step-back.ts";
import { cutAt, DIRECTORY, entryAt, TestLog } from "./testing/test-log.ts";
import { WalDamage } from "./wal-damage.ts";

const ENTRIES = [1, 2, 3, 4, 5, 6].map((index) =>
  entryAt(index, 1, 5, index === 6 ? ENTRY_MEMBERSHIP : 0),
);

/** Returns a closed log of two segments, whose latest hard state is in the batch of entry 4. */
function closedLog() {
  const world = new TestLog({ segmentBytes: 1032 });
  for (const entry of ENTRIES) world.write([entry], entry.index <= 4 ? entry.index : undefined);
  world.log.close();
  return world;
}

test.each([0, 2, 5])(
  "with applied index %d, a read that fails at any point changes nothing and leaves no file open",
  (applied) => {
    for (let failAt = 1, hasFailed = true; hasFailed; failAt++) {
      const { disk, openFiles } = closedLog();
      const { operationCount } = disk;
      let reads = 0;
      disk.refuse = (operation) => (operation === "read" && ++reads === failAt ? "EIO" : null);
      // The entries before the applied index are optional, so the start tries again without them.
      const error = attempt(() => {
        const { entries, hardState } = recoverLog(disk, DIRECTORY, applied, 0).recovered;
        expect([entries.filter(({ index }) => index > applied), hardState.commit]).toEqual([
          ENTRIES.slice(applied),
          4,
        ]);
      });
      if (applied > 0) expect(error).toBeNull();
      expect([disk.operationCount, openFiles()]).toEqual([operationCount, []]);
      hasFailed = reads >= failAt;
    }
  },
);

test.each([0, 95, 288, 383, 503, 504, 600, 655, 656, 807])(
  "a last segment that is cut at offset %d is noticed by every reader",
  (length) => {
    const world = closedLog();
    const { disk, log } = world.edit(cutAt(length), world.path(1));
    for (const applied of [0, 3, 5]) expect(() => world.recover(applied)).toThrow(WalDamage);
    expect([
      world.verify().verdict,
      runSteps(log.scrub()).map(({ file }) => file),
      runSteps(new LogReader(disk, DIRECTORY, 5).read(6)),
      membershipEntriesAfter(disk, DIRECTORY, { index: 3, term: 1 }),
      seemsWithoutMembershipChange(disk, DIRECTORY, 3, 6),
      world.openFiles(),
    ]).toEqual(["damaged", [world.path(1)], null, null, false, []]);
  },
);

test.each([
  [1, "the header or the directory of a batch does not match its checksum"],
  [2, "the header or the directory of a batch does not match its checksum"],
  [3, "a batch reaches beyond the end of the file"],
])("a hard state is not used if read %d of its batch is short", (shortAt, reason) => {
  const world = closedLog();
  const file = world.disk.open(world.path());
  const { previous } = readBatchHeader(world.disk.contents(world.path()), 504);
  let reads = 0;
  const readAt = (...parts) => file.readAt(...parts) - (++reads === shortAt ? 1 : 0);
  expect(findHardState({ readAt }, { previous }, 288, () => null)).toEqual({ offset: 288, reason });
});

test("a header that lacks its last byte is not used, although that byte is zero", () => {
  const world = closedLog();
  const { previous } = readBatchHeader(world.disk.contents(world.path()), 504);
  const cut = (length) => world.edit(cutAt(length)).disk.open(world.path());
  const chain = { offset: 504, previous };
  const file = cut(383);
  file.sizeBytes = () => 1032;
  stepBack(file, chain, 288, 0);
  expect([chain.offset, readFirstHeader(cut(95))]).toEqual([504, null]);
});

// The batches with entries 1 to 4 begin at offsets 288, 504, 720 and 936, and a closing mark follows at 1152.
import { expect, mock, test } from "bun:test";
import { readBatchHeader } from "./batch-header.ts";
import { moveTo, startState } from "./chain.ts";
import { FLAG_MARK } from "./format.ts";
import { goToRestartPoint, RESTART_POINT } from "./restart-point.ts";
import { findHardState, skipBatches } from "./skip-batches.ts";
import { stepBack } from "./step-back.ts";
import { cutAt, DIRECTORY, flipped, TestLog, withHeader } from "./testing/test-log.ts";

/** Returns the segment after a change, and the position before the batch at `offset`. */
function positioned(offset, change) {
  const world = new TestLog().commit(4);
  world.log.close();
  const header = readBatchHeader(world.disk.contents(world.path()), offset);
  const chain = { ...startState(), logId: header.logId };
  moveTo(chain, header);
  return { world, chain, file: world.edit(change).disk.open(world.path()) };
}

test.each([
  ["the first wanted entry", 2, flipped(), 720],
  ["the mark", 9, cutAt(1248), 1152],
  ["a batch without a whole successor", 9, cutAt(1247), 936],
  ["a batch with a misplaced successor", 9, withHeader(720, { number: 9 }), 504],
  ["a misplaced batch", 9, withHeader(288, { segment: 9 }), 288],
])("skipping ends at %s", (_, throughIndex, change, offset) => {
  const { file, chain } = positioned(288, change);
  skipBatches(file, chain, throughIndex);
  expect(chain.offset).toBe(offset);
});

test.each([
  ["intact", flipped(), null],
  ["replaced", withHeader(288, { lastTerm: 5 }), 288],
  ["cut in its header", cutAt(383), 288],
  ["cut in its directory", cutAt(503), 288],
])(
  "the hard state in the first skipped batch is used only if that is intact: %s",
  (_, change, offset) => {
    const { file, chain } = positioned(504, change);
    const sink = mock(() => null);
    expect([findHardState(file, chain, 288, sink)?.offset ?? null, sink.mock.calls.length]).toEqual(
      [offset, offset === null ? 1 : 0],
    );
  },
);

test.each([
  [2, 1152, 720],
  [0, 1152, 288],
  [0, 504 + (8 << 20), 504],
])(
  "going back for the entries after %d from offset %d ends at %d, within 8 MiB",
  (fromIndex, offset, expected) => {
    const { file, chain } = positioned(1152, flipped());
    chain.offset = offset;
    stepBack(file, chain, 288, fromIndex);
    expect(chain.offset).toBe(expected);
  },
);

test.each([
  [{}, {}, true],
  [{ flags: FLAG_MARK }, {}, false],
  [{}, { segment: 1 }, false],
  [{}, { logId: 1 }, false],
  [{}, { offset: 936 }, false],
  [{}, { nextNumber: 5 }, false],
  [{ offset: 4001 }, {}, false],
])("a restart point with %j is used from a position with %j: %p", (fields, position, isUsed) => {
  const { world, file, chain } = positioned(288, withHeader(936, fields));
  world.edit(withHeader(0, fields), `${DIRECTORY}/${RESTART_POINT}`);
  expect(goToRestartPoint(world.disk, DIRECTORY, file, Object.assign(chain, position), 3)).toBe(
    isUsed,
  );
});

import { expect, test } from "bun:test";
import { encodeCbor } from "../base/cbor.ts";
import { ENTRY_MEMBERSHIP } from "../base/entry-kind.ts";
import { readArrayPayload, readEntryPayload } from "./batch-body.ts";
import { readBatchHeader } from "./batch-header.ts";
import { seemsWithoutMembershipChange } from "./membership-look.ts";
import { DIRECTORY, entryAt, TestLog } from "./testing/test-log.ts";

const recordOver = (bytes) => ({ payloadStart: 2, payloadEnd: bytes.length });

test.each([
  ["820040", { kind: 0, dataStart: 5 }],
  ["82174107", { kind: 23, dataStart: 5 }],
  ["8201580107", { kind: 1, dataStart: 6 }],
  ["820159000107", { kind: 1, dataStart: 7 }],
  ["82015a0000000107", { kind: 1, dataStart: 9 }],
  ["82015b0000000107", false],
  ["82003f", false],
])("the payload %s is read as %j, and not with a byte more or less", (hex, expected) => {
  const read = (text) => {
    const [bytes, out] = [Uint8Array.fromHex(`ffff${text}`), {}];
    return readEntryPayload(bytes, recordOver(bytes), out) && out;
  };
  expect([hex, `${hex}00`, hex.slice(0, -2)].map(read)).toEqual([expected, false, false]);
});

test.each([
  [[1], null],
  [
    [1, 2],
    [1, 2],
  ],
  [
    [1, 2, 3],
    [1, 2, 3],
  ],
  [[1, 2, 3, 4], null],
  ["ab", null],
])("as an array of two or three items, %j is read as %j", (value, expected) => {
  const bytes = Uint8Array.of(0, 0, ...encodeCbor(value));
  expect(readArrayPayload(bytes, recordOver(bytes), 2, 3)).toEqual(expected);
});

test.each([2 ** 31, 2 ** 32 + 5, Number.MAX_SAFE_INTEGER - 1])(
  "a log keeps indexes and terms around %d",
  (index) => {
    const world = new TestLog();
    world.log.replaceBySnapshot(index, index - 2);
    const entry = entryAt(index + 1, index - 1, 5, ENTRY_MEMBERSHIP);
    world.write([entry], index + 1);
    expect(world.recover(index)).toMatchObject({
      previous: { index, term: index - 2 },
      entries: [entry],
      hardState: { commit: index + 1 },
    });
    expect(seemsWithoutMembershipChange(world.disk, DIRECTORY, index, index)).toBe(false);
  },
);

test("a header is not read beyond the end of its buffer", () => {
  const world = new TestLog().commit(1);
  const bytes = world.disk.contents(world.path());
  expect([383, 384].map((end) => readBatchHeader(bytes.slice(0, end), 288))).toMatchObject([
    null,
    { number: 2 },
  ]);
});

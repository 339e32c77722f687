import { expect, test } from "bun:test";
import { encoded, encodeRangeResponse } from "../api/index.ts";
import { concatBytes } from "../base/bytes.ts";
import { ChunkLoan } from "../base/chunk-loan.ts";
import { RecordList } from "./record-list.ts";

test.each([
  [false, [1, 127, 128, 4095], [], 1],
  [false, [1, 4096, 1, 16_384], [4096, 16_384], 4],
  [false, new Array(256).fill(2), [], 2],
  [true, [1, 32_768, 32_769, 1], [32_769], 4],
  [true, [32_764, 32_764, 32_764, 32_764], [], 1],
  [true, [32_764, 32_764, 32_764, 32_765], [], 2],
])(
  "a list has the wire format in few pieces, and copies all but long records (%#)",
  (isBorrowing, lengths, referred, pieceCount) => {
    const kvs = lengths.map((length, i) => new Uint8Array(length).fill(i));
    const list = new RecordList();
    if (isBorrowing) list.copyInto(new ChunkLoan());
    expect([list.copiesRecords(), list.takesBlocks()]).toEqual([isBorrowing, !isBorrowing]);
    for (const record of kvs) list.add(record);
    expect(list.records()).toEqual(kvs);
    const pieces = list.pieces();
    expect(concatBytes(pieces)).toEqual(encoded(encodeRangeResponse, { kvs }));
    expect([
      pieces.length,
      kvs.filter((record) => pieces.includes(record)).map(({ length }) => length),
    ]).toEqual([pieceCount, referred]);
  },
);

test("a list is full at its size limit, and takes no blocks for another field", () => {
  const list = Object.assign(new RecordList(5, 0x1a), { bytesMax: 6 });
  const record = Uint8Array.of(1);
  const rooms = [1, 2].map(() => {
    list.add(record);
    return list.room();
  });
  expect([rooms, list.takesBlocks()]).toEqual([[4, 0], false]);
  expect(list.records()[0]).toBe(record);
});

test("no memory is allocated for a record that is not copied", () => {
  const list = new RecordList();
  list.add(new Uint8Array(4096));
  expect(list.pieces().map(({ buffer }) => buffer.byteLength)).toEqual([3, 4096]);
});

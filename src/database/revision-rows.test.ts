import { expect, spyOn, test } from "bun:test";
import { budget } from "../base/budget.ts";
import { bytesToHex, EMPTY_BYTES, utf8, utf8Text } from "../base/bytes.ts";
import { ChunkLoan } from "../base/chunk-loan.ts";
import { DAMAGE_ADVICE } from "../bbolt/index.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { LONG_ROW_BYTES, RevisionBuffer } from "./revision-buffer.ts";
import { revisionKey } from "./revision-key.ts";
import { openTestDatabase } from "./testing/open-test-database.ts";

const rowText = ({ main, sub, tombstone }, key, value) =>
  `${main}.${sub} ${tombstone} ${bytesToHex(key)} ${utf8Text(value)}`;

function textsOf(walk) {
  const texts = [];
  while (walk.next()) texts.push(rowText(walk, walk.key(), walk.value()));
  return texts;
}

const ROWS = [2, 3, 5].flatMap((main) =>
  [0, 1, 3].map((sub) => {
    const tombstone = (main + sub) % 3 === 0;
    return {
      main,
      sub,
      tombstone,
      key: revisionKey(main, sub, tombstone),
      value: utf8(`${main}${sub}`),
    };
  }),
);
const expectedTexts = (rows) => rows.map((row) => rowText(row, row.key, row.value));

test.each([
  [0, 0],
  [0, 4],
  [2, 0],
  [2, 5],
  [4, 5],
  [9, 0],
])(
  "with %d durable and %d committing rows, every row is found from every position",
  (durable, committing) => {
    const disk = new FaultDisk();
    const database = openTestDatabase(disk);
    disk.syncMode = "step";
    for (const [at, { main, sub, tombstone, value }] of ROWS.entries()) {
      database.appendRevision(main, sub, tombstone, Uint8Array.of(...value, 0), value.length);
      if (at + 1 === durable) database.commitNow();
      else if (at + 1 === durable + committing) database.commit();
    }
    const [volatile, pending] = [9 - durable, 9 - durable - committing];
    expect([database.volatileRows(), database.volatileBytes()]).toEqual([volatile, 2 * volatile]);
    expect([database.pendingWrites(), database.pendingBytes()]).toEqual([pending, 2 * pending]);
    expect(database.firstVolatile()).toBe(ROWS[durable]?.main ?? Infinity);
    for (let main = 1; main <= 6; main++) {
      for (let sub = 0; sub <= 4; sub++) {
        const rest = ROWS.filter((row) => (row.main - main || row.sub - sub) >= 0);
        expect(textsOf(database.rows(main, sub))).toEqual(expectedTexts(rest));
        if (sub === 0) expect(textsOf(database.scanRows(main))).toEqual(expectedTexts(rest));
        const row = ROWS.find((each) => each.main === main && each.sub === sub && !each.tombstone);
        for (const peeks of [false, true])
          expect(database.getRevision(main, sub, peeks)).toEqual(row?.value);
      }
    }
    const swept = [];
    budget.renew();
    database.sweep(EMPTY_BYTES, 100, (row) => {
      swept.push(
        rowText(
          row,
          row.bytes.subarray(row.keyStart, row.keyEnd),
          row.bytes.subarray(row.valueStart, row.valueEnd),
        ),
      );
      return row.sub === 0 ? "remove" : "keep";
    });
    expect([swept, database.pendingWrites()]).toEqual([expectedTexts(ROWS), pending + 3]);
  },
);

test("a row that is no revision is corruption for walks and sweeps", () => {
  const database = openTestDatabase();
  database.put("key", utf8("other"), EMPTY_BYTES);
  database.commitNow();
  const reason = "the key bucket contains a row that is not a valid revision";
  const damage = expect.objectContaining({
    name: "DatabaseDamage",
    path: "db",
    reason,
    message: `db: ${reason}; ${DAMAGE_ADVICE}`,
  });
  expect(() => database.rows(0, 0).next()).toThrow(damage);
  expect(() => database.sweep(EMPTY_BYTES, 1, () => "keep")).toThrow(damage);
});

test.each([
  [4, 9],
  [5, 1],
  [5, 2],
])("row %d.%d cannot follow row 5.2", (main, sub) => {
  const buffer = new RevisionBuffer();
  buffer.append(5, 2, true, EMPTY_BYTES, 0);
  expect(() => buffer.append(main, sub, false, EMPTY_BYTES, 0)).toThrow("appended in order");
});

test("a buffer keeps its rows when it grows, and is reusable after a huge batch", () => {
  const buffer = new RevisionBuffer();
  const value = new Uint8Array(3);
  for (const count of [66_000, 1500, 5]) {
    for (let main = 1; main <= count; main++)
      buffer.append(main, main % 7, false, value.fill(main), 3);
    for (let main = count; main > 0; main -= 499)
      expect(buffer.get(main, main % 7)).toEqual(value.fill(main));
    expect(buffer.get(count + 1, (count + 1) % 7)).toBeUndefined();
    buffer.clear();
  }
});

test("rows reach the tree once: in groups of 64, or at once if one is long", () => {
  const database = openTestDatabase();
  let main = 0;
  const feeds = [];
  using _feed = spyOn(RevisionBuffer.prototype, "putInto").mockImplementation((_, from) =>
    feeds.push([from, main]),
  );
  while (main < 131) {
    database.appendRevision(++main, 0, false, new Uint8Array(main === 130 ? LONG_ROW_BYTES : 1));
    database.cursor("lease");
  }
  for (let i = 0; i < 2; i++) database.cursor("key");
  expect(feeds).toEqual([
    [0, 64],
    [64, 128],
    [128, 130],
    [130, 131],
  ]);
});

test("only long values are kept without a copy", () => {
  const buffer = new RevisionBuffer();
  const isKept = (length) => {
    const value = new Uint8Array(length).fill(1);
    buffer.append(length, 0, false, value, length);
    return buffer.get(length, 0) === value;
  };
  expect([LONG_ROW_BYTES - 1, LONG_ROW_BYTES].map(isKept)).toEqual([false, true]);
});

test.each([
  [undefined, 6],
  [true, 2],
])("with peeks %p, six stored leaves are read into %d buffers", (peeks, count) => {
  const database = openTestDatabase();
  const mains = [1, 2, 3, 4, 5, 6];
  for (const main of mains) database.appendRevision(main, 0, false, new Uint8Array(3800));
  database.commitNow();
  expect(new Set(mains.map((main) => database.getRevision(main, 0, peeks).buffer)).size).toBe(
    count,
  );
});

test("short rows share chunks, which a buffer returns when it is cleared", () => {
  const buffer = new RevisionBuffer();
  using taken = spyOn(ChunkLoan.prototype, "take");
  using returned = spyOn(ChunkLoan.prototype, "returnAll");
  const values = Array.from({ length: 40 }, (_, n) =>
    new Uint8Array(n % 10 === 0 ? LONG_ROW_BYTES : 8192).fill(n),
  );
  for (const [main, value] of values.entries()) buffer.append(main, 0, false, value, value.length);
  expect(values.map((_, main) => buffer.get(main, 0))).toEqual(values);
  buffer.clear();
  expect([taken.mock.calls.length, returned.mock.calls.length]).toEqual([3, 1]);
});

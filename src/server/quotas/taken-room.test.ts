import { expect, test } from "bun:test";
import { TakenRoom } from "./taken-room.ts";

const BOUNDS = ["a", "a\0", "ab", "b", "b\0", "c"];
const INTERVALS = BOUNDS.flatMap((begin, i) => BOUNDS.slice(i + 1).map((end) => ({ begin, end })));
const keysOf = ({ begin, end }) => BOUNDS.slice(BOUNDS.indexOf(begin), BOUNDS.indexOf(end));

test("an interval meets exactly those that share a key with it, until they are given back", () => {
  const room = new TakenRoom();
  for (const taken of INTERVALS) {
    room.take([taken]);
    const sharing = INTERVALS.filter((each) =>
      keysOf(each).some((key) => keysOf(taken).includes(key)),
    );
    expect(INTERVALS.filter((each) => room.meets(each))).toEqual(sharing);
    room.giveBack([taken]);
  }
});

test.each([
  [600, 400, false, false],
  [601, 400, false, true],
  [2000, 1000, false, true],
  [0, 1001, true, true],
])(
  "with %i keys and %i ranges taken, a lookup gives up for a key: %p, for a range: %p",
  (keys, ranges, ...expected) => {
    const room = new TakenRoom();
    room.take(Array.from({ length: keys }, (_, i) => ({ begin: `k${i}`, end: `k${i}\0` })));
    room.take(Array.from({ length: ranges }, (_, i) => ({ begin: `r${i}`, end: `r${i}z` })));
    expect(["a\0", "b"].map((end) => room.meets({ begin: "a", end }))).toEqual(expected);
  },
);

import { expect, test } from "bun:test";
import { garbageLimiter } from "./program-garbage.ts";

const MIB = 1024 * 1024;

test.each([
  [Infinity, 1, { measurements: 4, collections: 0 }],
  [128, 1, { measurements: 8, collections: 0 }],
  [160, 32, { measurements: 2, collections: 0 }],
  [48, 4, { measurements: 16, collections: 0 }],
  [48, 1, { measurements: 64, collections: 0 }],
  [16, 1 / 2, { measurements: 128, collections: 0 }],
  [16, 1 / 64, { measurements: 186, collections: 0 }],
  [1, 1 / 64, { measurements: 512, collections: 0 }],
])(
  "with a steady %p MiB free, 64 MiB in messages of %p MiB cost %j",
  (freeMib, messageMib, expected) => {
    const counts = { measurements: 0, collections: 0 };
    const measure = () => {
      counts.measurements++;
      return freeMib * MIB;
    };
    const noteMessage = garbageLimiter(measure, () => counts.collections++);
    for (let mib = 0; mib < 64; mib += messageMib) noteMessage(messageMib * MIB);
    expect(counts).toEqual(expected);
  },
);

test("the window follows the free memory, and has no limit without a shortage", () => {
  const readings = [64, 48, -1, 10, 500];
  const noteMessage = garbageLimiter(
    () => readings.shift() * MIB,
    () => {},
  );
  expect([4, 4, 0, 4, 4].map((mib) => noteMessage(mib * MIB))).toEqual([
    Infinity,
    MIB,
    MIB,
    0,
    Infinity,
  ]);
});

test("only free memory that is below 32 MiB and falling causes a collection", () => {
  const readings = [60, 40, 33, 24, 30, 28, 25, 24, 21];
  const collectedAt = [];
  let freeMib;
  const note = garbageLimiter(
    () => freeMib * MIB,
    () => collectedAt.push(freeMib),
  );
  for (freeMib of readings) for (let count = 0; count < 256; count++) note(MIB / 64);
  expect(collectedAt).toEqual([24, 25, 21]);
});

test.each([12, 18])(
  "the garbage of small writes leaves room for a compilation of 7 MiB, with %d MiB free",
  (startMib) => {
    let freeMib = startMib;
    let lowestMib = startMib;
    const note = garbageLimiter(
      () => freeMib * MIB,
      () => (freeMib = startMib),
    );
    for (let count = 0; count < 256; count++) {
      freeMib -= 10 / 64;
      lowestMib = Math.min(lowestMib, freeMib);
      note(MIB / 64);
    }
    expect(lowestMib).toBeGreaterThan(7);
  },
);

test("large messages are collected each time that they use up what was freed", () => {
  let freeMib = 20;
  const note = garbageLimiter(
    () => freeMib * MIB,
    () => (freeMib = 20),
  );
  note(MIB);
  for (let count = 0; count < 4; count++) {
    freeMib -= 2;
    note(2 * MIB);
    expect(freeMib).toBe(20);
  }
});

// The runtime returns memory some time after a collection, so the readings can rise while a watch catches up.
test.each([[[6, 17]], [[20, 20]], [[40, 40]]])(
  "the copies of a large message count as used before they are made, with %j MiB free",
  (readings) => {
    const collectedAt = [];
    let freeMib;
    const note = garbageLimiter(
      () => freeMib * MIB,
      () => collectedAt.push(freeMib),
    );
    for (freeMib of readings) note(4 * MIB);
    expect(collectedAt).toEqual(readings);
  },
);

test("young garbage is collected before the shortage begins, at each measurement that collects nothing else", () => {
  const calls = [];
  let freeMib;
  const note = garbageLimiter(
    () => freeMib * MIB,
    () => calls.push(["all", freeMib]),
    () => calls.push(["young", freeMib]),
  );
  for (freeMib of [Infinity, 128, 127, 127, 20]) note(16 * MIB);
  expect(calls).toEqual([
    ["young", 127],
    ["young", 127],
    ["all", 20],
  ]);
});

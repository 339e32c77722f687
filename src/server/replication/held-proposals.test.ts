import { expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { HeldProposals } from "./held-proposals.ts";

function setup() {
  const clock = new SimClock(0);
  const held = new HeldProposals(clock, 1000, () => 100);
  const add = (...sizes) => sizes.map((size) => held.add(0, new Uint8Array(size)));
  const take = () => held.take().map(({ data }) => data.length);
  return { clock, held, add, take };
}

test("proposals are held until their size exceeds the limit, and taking them makes room", () => {
  const { add, take } = setup();
  for (let round = 0; round < 2; round++) {
    expect(add(60, 40, 1, 0)).toEqual([true, true, true, false]);
    expect(take()).toEqual([60, 40, 1]);
  }
});

test("at most 5000 proposals are held", () => {
  const { held } = setup();
  for (let i = 0; i < 5001; i++) held.add(0, EMPTY_BYTES);
  expect(held.count).toBe(5000);
});

test("a proposal gives up its room and its place at its deadline", () => {
  const { clock, add, take } = setup();
  add(60);
  clock.stand(999);
  expect(add(50, 1)).toEqual([true, false]);
  clock.stand(1);
  expect(add(51, 1)).toEqual([true, false]);
  clock.stand(999);
  expect(take()).toEqual([51]);
});

test("proposals that are put back come first, and count towards the limit", () => {
  const { held, add, take } = setup();
  add(60, 70);
  const taken = held.take();
  add(5);
  held.putBack(taken);
  expect([add(1), take()]).toEqual([[false], [60, 70, 5]]);
});

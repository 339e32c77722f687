import { expect, test } from "bun:test";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { WriteCheck } from "./write-check.ts";

test("every tenth test includes the conditions, and each probe has its own name", async () => {
  const [store, names, counts] = [new FaultStore(), new Set(), []];
  const create = store.create.bind(store);
  store.create = (name, bytes) => names.add(name) && create(name, bytes);
  const check = new WriteCheck(store, new SeededRandom(1), 7n);
  for (let round = 0; round < 12; round++) {
    const before = store.calls.create;
    await check.run();
    counts.push(store.calls.create - before);
  }
  expect(counts).toEqual([10, 1, 1, 1, 1, 1, 1, 1, 1, 1, 5, 1]);
  expect([...names].filter((name) => name.startsWith("witness/7/probes/"))).toHaveLength(13);
});

test("a store fails the test if it overwrites only one of the probes", async () => {
  const store = new FaultStore();
  const create = store.create.bind(store);
  let first;
  store.create = async (name, bytes) => {
    first ??= name;
    return name === first || create(name, bytes);
  };
  const check = new WriteCheck(store, new SeededRandom(1), 7n);
  await expect(check.run()).rejects.toThrow("ignores conditional writes");
});

/** Returns a check of a store in which the races with the given numbers have two winners. */
function checkWithDoubleWinners(isDouble) {
  const [store, counts] = [new FaultStore(), new Map()];
  const create = store.create.bind(store);
  store.create = async (name, bytes) => {
    const count = counts.set(name, (counts.get(name) ?? 0) + 1).get(name);
    return (count === 2 && isDouble(counts.size)) || create(name, bytes);
  };
  const check = new WriteCheck(store, new SeededRandom(1), 7n);
  const failures = async () => {
    let count = 0;
    while (count < 100 && (await check.requireConditions().catch(() => "failed"))) count++;
    return count;
  };
  return { failures, races: () => counts.size };
}

test.each([
  [[1], 0, 2 + 8],
  [[1, 3], 1, 3 + (2 + 32)],
  [[1, 3, 5], 4, 3 + 4 * (2 + 32)],
])("a store is trusted again after two winners in the races %j", async (numbers, failed, total) => {
  const { failures, races } = checkWithDoubleWinners((race) => numbers.includes(race));
  expect([await failures(), races()]).toEqual([failed, total]);
});

test("a store with two winners in every eighth race is never trusted again", async () => {
  const { failures } = checkWithDoubleWinners((race) => race % 8 === 1);
  expect(await failures()).toBe(100);
});

test("a store that has been fixed is trusted again after a bounded number of tests", async () => {
  let isBroken = true;
  const { failures } = checkWithDoubleWinners(() => isBroken);
  expect(await failures()).toBe(100);
  isBroken = false;
  expect(await failures()).toBe(63);
});

test.each([
  ["ignores conditions", async () => true],
  [
    "fails after two winners",
    async (calls) => calls <= 2 || (calls <= 5 ? false : Promise.reject(new Error("503"))),
  ],
])("a trusted store is no longer trusted once it %s", async (_name, create) => {
  const store = new FaultStore();
  const trusted = new WriteCheck(store, new SeededRandom(1), 7n);
  for (let count = 0; count < 10; count++) await trusted.run();
  let calls = 0;
  store.create = () => create(++calls);
  await expect(trusted.run()).rejects.toThrow();
  await expect(trusted.requireConditions()).rejects.toThrow();
});

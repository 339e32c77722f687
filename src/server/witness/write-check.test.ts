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

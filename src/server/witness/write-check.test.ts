import { expect, test } from "bun:test";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { WriteCheck } from "./write-check.ts";

test("a location that is emptied during a race is not taken for a store with a defect", async () => {
  const store = new FaultStore();
  let count = 0;
  store.faults = {
    next: () => {
      if (++count === 2) store.objects.clear();
      return "none";
    },
  };
  await expect(new WriteCheck(store, new SeededRandom(1), 7n).run()).resolves.toBeUndefined();
});

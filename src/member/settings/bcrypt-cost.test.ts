import { expect, test } from "bun:test";
import { BunPasswordHasher } from "../../io/bun/index.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { bcryptCostOf } from "./bcrypt-cost.ts";

test("a cost that bcrypt does not have is 10, with etcd's warning", async () => {
  const log = new RecordingLogger();
  expect([0, 3, 4, 31, 32].map((cost) => bcryptCostOf(cost, log))).toEqual([10, 10, 4, 31, 10]);
  expect(log.lines.map(({ message }) => message)).toEqual(
    new Array(3).fill("use default bcrypt cost instead of the invalid given cost"),
  );
  // The runtime throws at any other cost, in the middle of a request.
  expect(() => new BunPasswordHasher().hash("a", 3, () => {})).toThrow("between 4 and 31");
});

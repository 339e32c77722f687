import { expect, spyOn, test } from "bun:test";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { forEachSeed } from "../../io/testing/test-seed.ts";
import { hostOf, networkOf, SharedPlaces } from "./shared-places.ts";

test("an address gets places only while as many are free as it would then hold", () => {
  const total = (held) => held.reduce((sum, { count }) => sum + count, 0);
  forEachSeed(3, (seed) => {
    const random = new SeededRandom(seed);
    const places = new SharedPlaces(16);
    const held = [];
    for (let step = 0; step < 200; step++) {
      const [address, count] = [random.pick(["a", "b", "c"]), 1 + random.below(3)];
      const fits =
        total(held.filter((each) => each.address === address)) + count <= 16 - total(held);
      expect(places.take(address, count)).toBe(fits);
      if (fits) held.push({ address, count });
      for (const each of held.splice(random.below(10), 1))
        places.giveBack(each.address, each.count);
    }
  });
});

test.each([
  ["10.0.0.1:2379", "10.0.0.1", "10.0.0.1"],
  ["[::ffff:10.0.0.1]:2379", "[::ffff:10.0.0.1]", "[::ffff:10.0.0.1]"],
  ["[2001:db8:1:2:3:4:5:6]:2379", "[2001:db8:1:2:3:4:5:6]", "[2001:db8:1:2"],
  ["[2001:db8::5:6]:2379", "[2001:db8::5:6]", "[2001:db8"],
])("the host and the network of %s", (address, host, network) => {
  expect([hostOf(address), networkOf(address)]).toEqual([host, network]);
});

test("nothing is kept of an address that holds no places", () => {
  const places = new SharedPlaces(16);
  using set = spyOn(Map.prototype, "set");
  places.take("a");
  places.giveBack("a");
  expect(set.mock.contexts[0].size).toBe(0);
});

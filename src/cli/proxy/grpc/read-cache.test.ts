import { expect, test } from "bun:test";
import { SimClock } from "../../../io/testing/sim-clock.ts";
import { ProxyCounters } from "./counters.ts";
import { ReadCache } from "./read-cache.ts";

test.each([
  ["write, request, response", "value"],
  ["request, write, response", undefined],
  ["request, response, write", undefined],
])("after the order %s, the cache has %p", (order, cached) => {
  const cache = new ReadCache(new SimClock(), new ProxyCounters());
  let writes;
  const steps = {
    request: () => (writes = cache.writes),
    response: () => cache.keep("key", "value", 5, writes),
    write: () => cache.noteWrite(),
  };
  for (const name of order.split(", ")) steps[name]();
  expect(cache.find("key")).toBe(cached);
});

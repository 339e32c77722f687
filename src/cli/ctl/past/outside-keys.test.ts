import { expect, spyOn, test } from "bun:test";
import { rangeOfPrefix, utf8 } from "../../../base/bytes.ts";
import * as comparisons from "./compare-states.ts";
import * as changes from "./key-changes.ts";
import { countOutsideKeys } from "./outside-keys.ts";

test.each([
  ["the cluster", "", 1],
  ["an archive, whose revisions may be those of another cluster", "timeline", 2],
])("the other keys of a revision are counted in %s", async (_, timeline, count) => {
  using _cluster = spyOn(changes, "replayEvents").mockImplementation(async (...args) => {
    for (const key of ["a/1", "b"]) args.at(-1)({ kv: { key: utf8(key) } });
    return null;
  });
  using _archive = spyOn(comparisons, "differences").mockReturnValue(
    ["a/1", "c", "d"].map((key) => ({ key: utf8(key) })),
  );
  const states = {
    past: { revision: 4 },
    reverted: { revision: 5, timeline: async () => timeline },
  };
  expect(await countOutsideKeys({}, rangeOfPrefix(utf8("a/")), states)).toBe(count);
});

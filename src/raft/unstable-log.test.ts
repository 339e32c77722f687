import { expect, test } from "bun:test";
import { SeededRandom } from "../io/testing/seeded-random.ts";
import { forEachSeed } from "../io/testing/test-seed.ts";
import { NO_DATA } from "./entry.ts";
import { UnstableLog } from "./unstable-log.ts";

test("the unstable entries match a list, whatever is replaced, handed out or reported durable", () => {
  forEachSeed(3, (seed) => {
    const random = new SeededRandom(seed);
    const log = new UnstableLog(1);
    let [model, offset, handedOut] = [[], 1, 1];
    const ends = (list) => [list.length, list[0], list.at(-1)];
    for (let term = 1; term <= 100; term++) {
      const action = random.pick([
        "append",
        "append",
        "replace",
        "take",
        "take",
        "persist",
        "persist",
        "restore",
      ]);
      if (action === "take") {
        expect(ends(log.takeEntries())).toEqual(ends(model.slice(handedOut - offset)));
        handedOut = offset + model.length;
      } else if (action === "persist") {
        const count = Math.max(0, handedOut - offset - random.below(3));
        log.persisted(count === 0 ? 0 : offset + count - 1);
        [model, offset] = [model.slice(count), offset + count];
      } else if (action === "restore") {
        log.restore({ index: offset, term });
        [model, offset, handedOut] = [[], offset + 1, offset + 1];
      } else {
        const kept = Math.min(model.length, action === "append" ? Infinity : random.below(2));
        const added = Array.from({ length: random.pick([1, 2, 5, 1100]) }, (_, i) => ({
          term,
          index: offset + kept + i,
          data: NO_DATA,
        }));
        log.replaceFrom(added);
        [model, handedOut] = [
          model.slice(0, kept).concat(added),
          Math.min(handedOut, offset + kept),
        ];
      }
      expect([log.offset, log.count, log.termAt(offset)]).toEqual([
        offset,
        model.length,
        model[0]?.term ?? -1,
      ]);
      if (model.length > 2)
        expect(log.entries(offset + 1, offset + 3, 1e6)).toEqual(model.slice(1, 3));
    }
  });
});

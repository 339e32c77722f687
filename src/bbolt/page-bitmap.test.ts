import { expect, test } from "bun:test";
import { SeededRandom } from "../io/testing/seeded-random.ts";
import { forEachSeed } from "../io/testing/test-seed.ts";
import { PageBitmap } from "./page-bitmap.ts";
import { bitmapOf } from "./testing/built-pages.ts";

/** The page IDs around the ends of words, of groups of words, and of the allocated memory. */
const IDS = [2, 32, 64, 1024, 2048, 4096, 32_768].flatMap((edge) => [
  edge - 2,
  edge - 1,
  edge,
  edge + 1,
]);

test("a bitmap behaves like a set", () => {
  forEachSeed(6, (seed) => {
    const random = new SeededRandom(seed);
    const model = new Set();
    let bitmap = new PageBitmap();
    for (let step = 0; step < 80; step++) {
      const id = random.pick(IDS.slice(0, 12 + step / 3));
      if (random.chance(0.4)) expect(bitmap.remove(id)).toBe(model.delete(id));
      else {
        if (random.chance(0.2)) bitmap = bitmap.copy(bitmapOf([id]));
        else expect(bitmap.add(id)).toBe(!model.has(id));
        model.add(id);
      }
      expect(bitmap.count).toBe(model.size);
      expect(IDS.map((at) => [bitmap.has(at), bitmap.next(at), bitmap.runLength(at, 3)])).toEqual(
        IDS.map((at) => [
          model.has(at),
          IDS.find((each) => each >= at && model.has(each)) ?? -1,
          [0, 1, 2].find((n) => !model.has(at + n)) ?? 3,
        ]),
      );
    }
  });
});

test("a set and its copy lose pages independently, and still find the others", () => {
  const set = bitmapOf([40, 80, 120]);
  const copy = set.copy();
  set.remove(40);
  copy.remove(80);
  expect([set.next(0), copy.next(0), copy.next(41)]).toEqual([80, 40, 120]);
});

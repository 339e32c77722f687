import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { TOMBSTONE_BIT } from "./entry-pool.ts";
import { KeyIndex } from "./key-index.ts";
import { KeyTree } from "./key-tree.ts";

test.each([8, 9, 10, 17])(
  "entry %i of 17 can be removed or reused after one lookup, and two more complete the hash",
  (id) => {
    for (const reuse of [null, "put", "restore"]) {
      const index = new KeyIndex({ hashSeed: 1 });
      const restore = (key) => index.restored.add(key, 2, TOMBSTONE_BIT, 0, 0, false, 0);
      const keys = Array.from({ length: 17 }, (_, i) => utf8(`${i}`.padStart(20 * i)));
      for (const key of keys) restore(key);
      index.find(keys[0]);
      index.remove(id);
      if (reuse === "put") index.put(0, keys[id - 1], 3, 0, false, 0);
      if (reuse === "restore") restore(keys[id - 1]);
      index.check();
      const searches = spyOn(KeyTree.prototype, "seek");
      const found = keys.map((key) => index.find(key));
      const searchCount = searches.mock.calls.length;
      searches.mockRestore();
      expect([found, searchCount]).toEqual([
        keys.map((_, i) => (i + 1 === id && reuse === null ? 0 : i + 1)),
        2,
      ]);
      index.check();
    }
  },
);

test.each([1, 3])(
  "an entry that was hashed during %i lookups can be reused for another key",
  (lookupCount) => {
    const index = new KeyIndex({ hashSeed: 1 });
    for (let i = 0; i < 17; i++) index.restored.add(utf8(`${i}`), 2, TOMBSTONE_BIT, 0, 0, false, 0);
    const key = utf8("new");
    for (let i = 0; i < lookupCount; i++) index.find(key);
    index.remove(1);
    index.put(0, key, 3, 0, false, 0);
    expect([1, 2, 3].map(() => index.find(key))).toEqual([1, 1, 1]);
  },
);

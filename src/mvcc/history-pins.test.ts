import { expect, test } from "bun:test";
import { budget } from "../base/budget.ts";
import { utf8 } from "../base/bytes.ts";
import { openTestDatabase } from "../database/testing/open-test-database.ts";
import { Store } from "./store.ts";

test.each([1, 2, 3])(
  "a compaction by %i revisions waits for exactly the pins from before it",
  (distance) => {
    const store = Store.open({ database: openTestDatabase(), onChanges: () => {} });
    for (let count = 0; count < 8; count++) {
      const transaction = store.beginTransaction();
      transaction.put(utf8("key"), utf8("value"), 0n);
      transaction.end();
    }
    const versionsAfterSweep = () => {
      for (let step = 0; step < 10; step++) {
        budget.renew();
        store.compactionStep();
      }
      return store.indexSize().revisions;
    };
    store.scheduleCompaction(3);
    const versions = versionsAfterSweep();
    const earlierPins = [store.pinHistory(), store.pinHistory()];
    store.scheduleCompaction(3 + distance);
    store.pinHistory();
    for (const pin of earlierPins) {
      expect(versionsAfterSweep()).toBe(versions);
      pin.release();
    }
    expect(versionsAfterSweep()).toBe(versions - distance);
  },
);

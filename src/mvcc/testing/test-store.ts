import { latin1Bytes } from "../../base/bytes.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { longestStep } from "../../io/testing/with-budget.ts";
import { StoreLoader } from "../restore.ts";
import { Store } from "../store.ts";

export const ALL_KEYS = [Uint8Array.of(0), Uint8Array.of(0)];

/** Returns `count` names in ascending order, each of five bytes. */
export const numbered = (count, first = 0) =>
  Array.from({ length: count }, (_, i) => `k${1000 + first + i}`);

/** Opens a store, and returns it with short forms of its operations. Each change is one revision. */
export function newTestStore(options = {}) {
  const { database = openTestDatabase() } = options;
  const store = Store.open({ database, onChanges() {}, ...options });
  const change = (names, apply) => {
    const transaction = store.beginTransaction();
    for (const name of [names].flat()) apply(transaction, latin1Bytes(name));
    return transaction.end();
  };
  return {
    database,
    store,
    change,
    put: (names, valueBytes = 1, lease = 0n) =>
      change(names, (each, key) => each.put(key, new Uint8Array(valueBytes), lease)),
    remove: (names) => change(names, (each, key) => each.deleteKey(key)),
    compact(revision = store.revision()) {
      let result;
      store.scheduleCompaction(revision);
      longestStep(() => {
        result = store.compactionStep();
        return !store.isCompacting();
      });
      database.commitNow();
      return result;
    },
    /** Loads the state again, as after a received snapshot. */
    replace() {
      const loader = new StoreLoader({ database });
      longestStep(() => loader.step());
      store.replaceBy(loader);
    },
  };
}

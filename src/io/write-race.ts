/** Tests whether a store's conditional writes are atomic. */
import { utf8 } from "../base/bytes.ts";
import type { ObjectStore } from "./object-store.ts";

/** Simultaneous writes of one name. */
const WRITERS = 4;

/** Returns whether at most one of several simultaneous writes creates an unused name. Throws ObjectStoreError. */
export async function hasOneWinner(store: ObjectStore, name: string): Promise<boolean> {
  // The contents differ, because a retried write takes an identical object for its own.
  const writes = Array.from({ length: WRITERS }, (_, writer) =>
    store.create(name, utf8(String(writer))),
  );
  // A store may reject the losers with any error.
  const outcomes = await Promise.allSettled(writes);
  const winners = outcomes.filter((each) => each.status === "fulfilled" && each.value).length;
  if (winners === 0) await Promise.all(writes);
  return winners <= 1;
}

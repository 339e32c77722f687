/** Checkpoints of the index that lie in memory. */

import { concatBytes } from "../../base/bytes.ts";
import { withBudget } from "../../io/testing/with-budget.ts";
import type { CheckpointSource } from "../checkpoint/index.ts";
import type { Store } from "../store.ts";

/** One segment: all keys, or with `since` a delta. */
export function checkpointSegment(store: Store, since = 0): Uint8Array {
  const parts: Uint8Array[] = [];
  const writer = store.beginCheckpoint({ write: (bytes) => parts.push(bytes.slice()) }, since);
  while (withBudget(1000, () => writer.step()) !== "done");
  return concatBytes(parts);
}

export function checkpointSource(bytes: Uint8Array): CheckpointSource {
  return {
    readAt: (buffer, offset, length, position) => {
      const part = bytes.subarray(position, position + length);
      buffer.set(part, offset);
      return part.length;
    },
  };
}

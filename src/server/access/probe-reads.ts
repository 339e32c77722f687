/** Recognizes the reads that clients make only to see how the member responds. */
import type { RangeRequest } from "../../api/index.ts";
import { equalBytes, utf8 } from "../../base/bytes.ts";

/** The key that `etcdctl endpoint health` reads. */
export const HEALTH_KEY: Uint8Array = utf8("health");

/** Returns whether a request is for exactly this key, and not for a range that begins with it. */
export function readsOnly({ key, range_end }: Partial<RangeRequest>, only: Uint8Array): boolean {
  return key !== undefined && !range_end?.length && equalBytes(key, only);
}

/** Recognizes the keys by which programs hold a lock or wait for it. */
import type { LeaseOverview } from "../../../api/answers/index.ts";
import { isInQueue } from "../../../transfer/index.ts";
import { bytesOfName, type KeyName, nameOfBytes, nameOfJson, queryField } from "./key-name.ts";
import { getJson } from "./requests.ts";

export const LOCK_NOT_WRITABLE =
  "This key is named after its lease, so it belongs to a lock, and only its program may write it.";

/** Longest text that /leases searches for. */
const FIND_BYTES_MAX = 256;

export function isLockKey(
  name: KeyName,
  { lease }: { readonly lease?: string | undefined },
): boolean {
  return lease !== undefined && isInQueue({ key: bytesOfName(name), lease });
}

/** Returns the names of the locks that have keys below a prefix, as far as the member lists them. */
export async function locksBelow(prefix: KeyName): Promise<KeyName[]> {
  const bytes = bytesOfName(prefix);
  const find = queryField("find", nameOfBytes(bytes.subarray(0, FIND_BYTES_MAX)));
  const { locks = [] } = await getJson<LeaseOverview>(`/leases?limit=1${find}`);
  const start = nameOfBytes(bytes);
  // The search also finds the text in the middle of a key.
  return locks
    .map(({ name }) => nameOfJson(name))
    .filter((name) => name.startsWith(start) || start.startsWith(`${name}/`));
}

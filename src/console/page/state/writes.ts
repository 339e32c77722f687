/** Changes keys, each only if it is still in the state that the user has seen. */
import { writeIdHeader } from "../../../transfer/index.ts";
import type { KeyName } from "./key-name.ts";
import { isLockKey, LOCK_NOT_WRITABLE } from "./locks.ts";
import { Problem, sendWithTimeout } from "./requests.ts";
import { createStore } from "./store.ts";

let writes = 0;
const told = createStore(0);
/** The latest write whose outcome is unknown. A repeat gets the same ID, so that it is applied only once. */
let unconfirmed: { readonly request: string; readonly id: Record<string, string> } | null = null;

interface Deletion {
  /** The last revision that is known to have the keys. */
  readonly revision: number;
  /** The revision in which this page deleted them, or 0 if it is not known to have done so. */
  readonly ownRevision: number;
}

/** The prefix that was last deleted on this page. */
export const lastDeletion = createStore<(Deletion & { prefix: KeyName }) | null>(null);

/** Returns a number that changes with every action of this page that wrote something. */
export function useWrites(): number {
  return told.use();
}

/** Makes the views read the changed keys again. An action may have made thousands of writes. */
export function tellWrites(): void {
  told.set(writes);
}

/** Makes the views read the keys again after writes that did not go through this module. */
export function refreshKeys(): void {
  writes++;
  tellWrites();
}

async function change(
  path: string,
  options: RequestInit & { readonly headers: Record<string, string> },
): Promise<Response> {
  writes++;
  const request = JSON.stringify([path, options.method, options.headers, String(options.body)]);
  const id = unconfirmed?.request === request ? unconfirmed.id : writeIdHeader();
  try {
    const response = await sendWithTimeout(path, {
      ...options,
      headers: { ...options.headers, ...id },
    });
    unconfirmed = null;
    return response;
  } catch (error) {
    const { status, message, isExhausted, isApplied } = error as Problem;
    if ((status >= 400 && status < 500) || isExhausted || isApplied) throw error;
    unconfirmed = { request, id };
    throw new Problem(
      0,
      `The write was not confirmed, so it may or may not have been applied. ${message}`,
    );
  }
}

/** State of a key that a change replaces. */
export interface Seen {
  readonly revision: number;
  /** Lease of the key, which it keeps. */
  readonly lease?: string | undefined;
}

/**
 * Writes a value. `seen` is null for a key that must not exist, and "unreadable" for one that the user may not read,
 * which rules out a condition. A key that was seen keeps its expiry, unless a time to live is given.
 */
export async function writeKey(
  name: KeyName,
  value: string | Uint8Array<ArrayBuffer>,
  seen: Seen | null | "unreadable",
  { ttl }: { readonly ttl?: string } = {},
): Promise<void> {
  const headers: Record<string, string> = {};
  let query = ttl ? `?ttl=${encodeURIComponent(ttl)}` : "";
  if (seen === null) headers["If-None-Match"] = "*";
  else if (seen !== "unreadable") {
    if (isLockKey(name, seen)) throw new Error(LOCK_NOT_WRITABLE);
    headers["If-Match"] = String(seen.revision);
    // Naming the lease would require permission for all of its keys.
    if (seen.lease !== undefined) query ||= "?keep-ttl";
  }
  await change(`/kv/${name}${query}`, { method: "PUT", headers, body: value });
}

/** Deletes a key. Returns the last revision in which it existed. */
export async function deleteKey(name: KeyName, { revision }: Seen): Promise<number> {
  return (await deleted(`/kv/${name}`, { "If-Match": String(revision) }, revision)).revision;
}

/** Deletes the keys below a prefix, unless one was written after the revision that the user has seen. */
export async function deletePrefix(prefix: KeyName, seen: number): Promise<number> {
  const deletion = await deleted(`/kv/${prefix}?prefix&unchanged=${seen}`, {}, seen);
  lastDeletion.set({ prefix, ...deletion });
  return deletion.revision;
}

async function deleted(
  path: string,
  headers: Record<string, string>,
  seen: number,
): Promise<Deletion> {
  const response = await change(path, { method: "DELETE", headers });
  // The status has confirmed the deletion, even if the connection fails before the body.
  const { revision, deleted: count } = await response.json().catch(() => ({ deleted: 0 }));
  // If the keys were gone already, the previous revision may not have them either.
  if (count === 0) return { revision: seen, ownRevision: 0 };
  return { revision: revision - 1, ownRevision: revision };
}

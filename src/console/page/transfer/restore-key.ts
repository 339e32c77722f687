/** Writes an earlier version of one key again, under the transfers' rule on leases. */
import {
  expiryChecker,
  Ownership,
  readKeyAt,
  type StoredRecord,
  undelete,
} from "../../../transfer/index.ts";
import { bytesOfName, type KeyName } from "../state/key-name.ts";
import { readableRevision } from "../state/keys.ts";
import { conflict } from "../state/requests.ts";
import { refreshKeys, writeKey } from "../state/writes.ts";
import { memberStore } from "./member-store.ts";

export interface KeyRestore {
  readonly before: StoredRecord;
  readonly now: StoredRecord | undefined;
  /** Revision at which `before` was read. */
  readonly readable: number;
  /** Whether the deadline or the lease of the earlier version has ended. */
  readonly hasExpired: boolean;
}

export async function planKeyRestore(
  name: KeyName,
  revision: number,
  signal: AbortSignal,
): Promise<KeyRestore> {
  const store = memberStore(signal);
  const selection = { key: bytesOfName(name), isPrefix: false };
  const read = (revision: number) => readKeyAt(store, selection.key, revision);
  const readable = await readableRevision(name, revision, signal);
  const [before, now] = await Promise.all([read(readable), read(0)]);
  if (before === undefined) throw new Error("This key did not exist at that revision.");
  if (before.revision === now?.revision) throw new Error("This is the current value of the key.");
  const ownership = new Ownership(store);
  if (await ownership.claimOn(selection, before, now)) {
    throw new Error("This key is a lock or a registration, which only its program may write.");
  }
  const hasExpired = (await expiryChecker(store, ownership.leaseOf)(before)) === "expired";
  return { before, now, readable, hasExpired };
}

/** Restores the value, unless the key has changed. Without `withExpiry`, the key keeps the expiry that it has. */
export async function restoreKey(
  name: KeyName,
  { before, now, readable }: KeyRestore,
  withExpiry: boolean,
  signal: AbortSignal,
): Promise<void> {
  if (!withExpiry) return writeKey(name, new Uint8Array(before.value), now ?? null);
  const write = { ...before, expected: now?.revision ?? 0 };
  const store = memberStore(signal);
  const readPast = (key: Uint8Array) => readKeyAt(store, key, readable);
  const result = await undelete(store, [write], { signal, readPast }).finally(refreshKeys);
  if (result.conflicts > 0) throw conflict();
  if (result.expired > 0) throw new Error("Not restored: that expiry has passed in the meantime.");
}

/** The replicated state of a member as one short text: equal states have equal ones. */

import { assert } from "../../../src/base/assert.ts";
import { latin1Text } from "../../../src/base/bytes.ts";
import type { Member } from "../../../src/server/index.ts";
import { leaseTtlSecondsMin } from "../../../src/server/wiring/member-options.ts";
import { ELECTION_TIMEOUT_MS_MAX } from "../members/random-settings.ts";

export class TextHash {
  #low = 0x811c9dc5;
  #high = 0x1b873593;

  bytes(bytes: Uint8Array): void {
    let low = this.#low;
    let high = this.#high;
    for (let i = 0; i < bytes.length; i++) {
      low = Math.imul(low ^ bytes[i]!, 0x01000193);
      high = (Math.imul(high, 31) + bytes[i]!) | 0;
    }
    this.#low = low ^ bytes.length;
    this.#high = high;
  }

  add(text: string): void {
    for (let i = 0; i < text.length; i++) {
      this.#low = Math.imul(this.#low ^ text.charCodeAt(i), 0x01000193);
      this.#high = (Math.imul(this.#high, 31) + text.charCodeAt(i)) | 0;
    }
  }

  text(): string {
    return (this.#low >>> 0).toString(16) + (this.#high >>> 0).toString(16);
  }
}

type ComparedState = Pick<
  Member["state"],
  "database" | "store" | "lessor" | "membership" | "alarms" | "auth"
>;

/** Each member raises the TTL of an ordinary lease to its own minimum, as in etcd. */
const LOCAL_TTL_SECONDS_MAX = leaseTtlSecondsMin({ electionTimeoutMs: ELECTION_TIMEOUT_MS_MAX });
const FROM = new Uint8Array(1);
const OPEN_END = new Uint8Array(1);

/** Covers keys, leases, members, settings, idempotency records, alarms, users, roles and revisions, but no timers. */
export function stateFingerprint({ state }: { readonly state: ComparedState }): string {
  const { database, store, lessor, membership, alarms, auth } = state;
  const hash = new TextHash();
  for (const record of store.range(FROM, OPEN_END, {
    revision: 0,
    limit: 0,
    countOnly: false,
    keysOnly: false,
  }).kvs) {
    hash.bytes(record);
  }
  // What quotas of prefixes count: the index knows it, whatever way it was loaded.
  hash.add(String(store.survey().bytesOfRange(FROM, OPEN_END, Number.POSITIVE_INFINITY).bytes));
  const leases = [...lessor.leases()].sort((a, b) => (a.id < b.id ? -1 : 1));
  for (const { id, ttlSeconds, ttlMs, deadlineMs, remainingTtlSeconds } of leases) {
    const seconds = deadlineMs > 0 ? ttlSeconds : Math.max(ttlSeconds, LOCAL_TTL_SECONDS_MAX);
    hash.add(`${id} ${seconds} ${ttlMs} ${deadlineMs} ${remainingTtlSeconds}`);
    for (const key of [...lessor.keysOf(id)]) hash.bytes(key);
  }
  for (const each of membership.members()) hash.add(JSON.stringify(each, withBigints));
  for (const quota of membership.prefixQuotas.list()) hash.add(JSON.stringify(quota));
  hash.add(JSON.stringify([...membership.settings.values()].sort()));
  database.forEach("meta", (key, value) => {
    if (!latin1Text(key).startsWith("cairnIdempotency")) return;
    hash.bytes(key);
    hash.bytes(value);
  });
  for (const { memberId, type } of alarms.list()) hash.add(`${memberId} ${type}`);
  if (auth.revision() > 1) {
    hash.add(`${auth.revision()} ${auth.isEnabled()}`);
    for (const name of auth.userNames()) hash.add(JSON.stringify(auth.user(name)));
    for (const name of auth.roleNames()) hash.add(JSON.stringify(auth.role(name)));
  }
  const revisions = `${store.revision()}/${store.compactRevision()}`;
  return `${revisions} ${leases.length} leases ${hash.text()}`;
}

/**
 * No compaction has rows left to remove, and everything is in the file. Until then the rows of equal members may
 * differ: what a compaction removed is still seen while the commit that removes it is under way.
 */
export function isAtRest({ state }: Pick<Member, "state">): boolean {
  const { database } = state.storage;
  return !state.store.isCompacting() && !database.isCommitting() && database.pendingWrites() === 0;
}

/** Every row of every revision that is kept, tombstones too. At rest only. */
export function rowsFingerprint(member: Pick<Member, "state">): string {
  assert(isAtRest(member), "rows are compared at rest");
  const { state } = member;
  const hash = new TextHash();
  let count = 0;
  for (const rows = state.storage.database.rows(0, 0); rows.next(); count++) {
    hash.bytes(rows.key());
    hash.bytes(rows.value());
  }
  return `${count} rows ${hash.text()}`;
}

function withBigints(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? value.toString() : value;
}

/** The sizes, TTLs and idempotency keys of the writes of all simulations. */
import type { PutRequestInit, Services } from "../../../src/api/index.ts";
import type { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { CLIENT_CONTEXT, ClientCall } from "./client-call.ts";
import { sendRequest } from "./wire.ts";

const VALUE_BYTES_MAX = 12_000;
export const TTL_MS_MAX = 8000;
/** Puts with a TTL suggest lease IDs from here on, above those that clients grant. */
const FIRST_SUGGESTED_LEASE = 1n << 40n;
/** TTL of the keys that a simulation expects to stay. */
const LASTING_TTL_MS = 100 * 365 * 86_400_000;
/** The oracle reads all leases after every entry, so a flood of writes must not create many. */
const LEASES_MAX = 60;
const SCRATCH_KEYS = 4;

type Report = (rule: string, message: string) => void;

export class RandomRequests {
  readonly hasIdempotencyKeys: boolean;
  readonly #random: SeededRandom;
  readonly #report: Report;
  readonly #isPlain: boolean;
  readonly #hasTtls: boolean;
  readonly #largeShare: number;
  #count = 0;
  #leaseCount = 0;

  /** With `isPlain`, it only passes puts on, as a scripted scenario expects. */
  constructor(random: SeededRandom, report: Report, isPlain = false) {
    this.#random = random;
    this.#report = report;
    this.#isPlain = isPlain;
    this.#hasTtls = random.chance(0.6) && !isPlain;
    this.hasIdempotencyKeys = random.chance(0.4) && !isPlain;
    this.#largeShare = random.pick([0.02, 0.02, 0.1, 0.3]);
  }

  /** Returns the length to which a value is padded. Most values stay small. */
  valueBytes(): number {
    const random = this.#random;
    if (!random.chance(this.#largeShare)) return 0;
    return Math.floor(VALUE_BYTES_MAX / 12 ** random.next());
  }

  /** Returns a TTL that runs out within a run, and a lease ID that no other request suggests. */
  expiry(): { ttlMs: number; lease: bigint } {
    const ttlMs = Math.ceil(TTL_MS_MAX / 100 ** (this.#random.next() ** 2));
    return { ttlMs, lease: this.#suggestLease() };
  }

  /**
   * Sends a put whose key must stay. It may have a long TTL, and it may be sent twice with an
   * idempotency key. Other requests that create no revision may accompany it.
   */
  put(services: Services, fields: PutRequestInit, call: ClientCall): void {
    const random = this.#random;
    if (this.#addsLease()) {
      const grant = { ID: this.#suggestLease(), TTL: 1 + random.below(5), has_deadline: true };
      sendRequest(services, "LeaseGrant", grant, new ClientCall(() => {}));
    }
    const hasTtl = this.#addsLease();
    const request = hasTtl ? { ...fields, ...this.#lastingExpiry() } : fields;
    const isKeyed = this.hasIdempotencyKeys && random.chance(0.3);
    const context = isKeyed
      ? { ...CLIENT_CONTEXT, idempotencyKey: `key ${this.#count++}` }
      : CLIENT_CONTEXT;
    const revisions = new Set<number>();
    const compare = (response): void => {
      if (response !== null) revisions.add(Number(response.header.revision));
      if (revisions.size > 1)
        this.#report("repeat-differs", `a put has revisions ${[...revisions]}`);
    };
    const first = new ClientCall((response, error) => {
      compare(response);
      if (response === null) call.fail(error!);
      else call.succeed(response);
    }, context);
    sendRequest(services, "Put", request, first);
    if (isKeyed) sendRequest(services, "Put", request, new ClientCall(compare, context));
  }

  /** Overwrites, refreshes or deletes one of a few keys that no model follows, which adds history and expiries. */
  churn(services: Services): void {
    if (this.#isPlain) return;
    const random = this.#random;
    const key = Uint8Array.of(0x7e, 0x30 + random.below(SCRATCH_KEYS));
    const send = (method, fields) =>
      sendRequest(services, method, fields, new ClientCall(() => {}));
    const { ttlMs, lease } = this.expiry();
    const expiry = this.#hasTtls ? { ttl_ms: ttlMs, lease, ignore_lease: true } : {};
    const choice = random.next();
    if (choice < 0.15) send("DeleteRange", { key });
    else if (choice < 0.35) send("Put", { key, ...expiry, ignore_value: true, is_refresh: true });
    else {
      const value = new Uint8Array(VALUE_BYTES_MAX * random.next());
      send("Put", { key, value, ...(choice < 0.8 ? expiry : {}) });
    }
  }

  #addsLease(): boolean {
    return this.#hasTtls && this.#random.chance(0.15) && this.#leaseCount++ < LEASES_MAX;
  }

  #lastingExpiry(): PutRequestInit {
    const ttl_ms = LASTING_TTL_MS + this.#random.below(1000);
    return { ttl_ms, lease: this.#suggestLease(), ignore_lease: true };
  }

  #suggestLease(): bigint {
    return FIRST_SUGGESTED_LEASE + BigInt(this.#count++);
  }
}

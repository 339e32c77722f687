import { expect, test } from "bun:test";
import { errKeyNotFound, errLeaseProvided } from "../../api/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { Mirror } from "./mirror.ts";
import { MirrorExpiries } from "./mirror-expiries.ts";

const TTL_MS = 20_000;
const LEASED = { key: utf8("a"), value: utf8("v"), lease: 7n, mod_revision: 3 };

/** Mirrors one key with a lease of 20 seconds, into a destination that expires keys as cairn or etcd does. */
function mirrored({ isEtcd, hasDeadline, ...plan } = {}) {
  const clock = new SimClock();
  const source = { kv: LEASED, endMs: clock.wallMs() + TTL_MS, isAway: false, reads: 0 };
  const [copies, grants] = [new Map(), new Map()];
  const copy = () => (copies.get("a")?.endMs > clock.wallMs() ? copies.get("a") : undefined);
  let next = Promise.withResolvers();
  async function* iterate() {
    for (; ; next = Promise.withResolvers()) yield { events: [await next.promise] };
  }
  const leaseTimeToLive = async () => {
    while (source.isAway) await new Promise((resolve) => clock.setTimer(100, resolve));
    source.reads++;
    const TTL = Math.floor((source.endMs - clock.wallMs()) / 1000);
    return TTL < 0 ? { TTL: -1, grantedTTL: 0 } : { TTL, grantedTTL: TTL_MS / 1000 };
  };
  const range = async ({ with_expiry }) => {
    const expiry = with_expiry && hasDeadline && { expires_ms: source.endMs, ttl_ms: TTL_MS };
    return { header: { revision: 5 }, kvs: [{ ...source.kv, ...expiry }] };
  };
  const txn = async ({ success: [{ request_put: put }] }) => {
    if (isEtcd && put.ignore_lease) throw errLeaseProvided;
    if (put.ignore_value && !copy()) throw errKeyNotFound;
    const endMs = put.deadline?.expires_ms ?? grants.get(put.lease) ?? Infinity;
    const value = put.ignore_value ? copy().value : utf8Text(put.value);
    copies.set(utf8Text(put.key), { value, endMs, ttlMs: put.deadline?.ttl_ms });
    return { header: { revision: 9 } };
  };
  const leaseGrant = async ({ ID, TTL }) => grants.set(ID, clock.wallMs() + TTL * 1000);
  const mirror = new Mirror({
    source: {
      kv: { range },
      lease: { leaseTimeToLive },
      watch: { iterate: () => Object.assign(iterate(), { peek: () => [] }) },
    },
    destination: { kv: { txn, range: () => new Promise(() => {}) }, lease: { leaseGrant } },
    clock,
    range: { key: utf8("a"), range_end: utf8("b") },
    prefixBytes: 0,
    newPrefix: utf8(""),
    firstRevision: 0,
    operationsMax: 128,
    copiesExpiries: true,
    ...plan,
  });
  void mirror.run();
  return {
    source,
    copy,
    renew: () => (source.endMs = clock.wallMs() + TTL_MS),
    put(kv) {
      source.kv = { ...LEASED, ...kv };
      next.resolve({ type: 0, kv: source.kv });
    },
    /** Returns whether the copy existed all the time. */
    async pass(ms) {
      let hasLasted = true;
      for (let passed = 0; passed < ms; passed += 250) {
        await new Promise(setImmediate);
        clock.advance(250);
        hasLasted &&= copy() !== undefined;
      }
      return hasLasted;
    },
  };
}

test.each([{}, { hasDeadline: true }, { isEtcd: true }])(
  "a copy lasts while its source is renewed at the last moment, and ends without the source: %j",
  async (options) => {
    const { source, pass, renew, copy } = mirrored(options);
    for (let round = 0; round < 3; round++) {
      expect(await pass(TTL_MS - 250)).toBe(true);
      renew();
    }
    expect(await pass(5000)).toBe(true);
    expect(source.reads).toBeLessThan(20);
    expect(copy().ttlMs).toBe(options.isEtcd ? undefined : TTL_MS);
    source.isAway = true;
    expect(await pass(TTL_MS - 5000)).toBe(true);
    await pass(4000);
    expect(copy()).toBeUndefined();
  },
);

test("a copy that has expired while the source was unreachable is written again", async () => {
  const { source, pass, renew, copy } = mirrored();
  await pass(1000);
  source.isAway = true;
  expect(await pass(2 * TTL_MS)).toBe(false);
  renew();
  source.isAway = false;
  await pass(1000);
  expect(copy().value).toBe("v");
});

test("an expired copy is not written again from a version whose event is still to come", async () => {
  const { source, pass, renew, copy } = mirrored();
  await pass(1000);
  source.isAway = true;
  await pass(2 * TTL_MS);
  renew();
  source.kv = { ...LEASED, value: utf8("later"), lease: 0n, mod_revision: 6 };
  source.isAway = false;
  await pass(1000);
  expect(copy()).toBeUndefined();
});

test.each([
  [4, "v"],
  [3, undefined],
])("a mirror that continues at revision %d follows older keys", async (firstRevision, value) => {
  const { pass, copy } = mirrored({ firstRevision });
  await pass(1000);
  expect(copy()?.value).toBe(value);
});

test("a change gives the copy the expiry that the key has then", async () => {
  const { pass, put, copy, renew } = mirrored();
  await pass(1000);
  put({ lease: 0n, mod_revision: 6 });
  await pass(5000);
  renew();
  await pass(TTL_MS);
  expect(copy().endMs).toBe(Infinity);
  const endMs = renew();
  put({ mod_revision: 7 });
  await pass(250);
  expect(copy().endMs).toBe(endMs + 3000);
});

test("the leases of many keys are read in few round trips, but not all at once", () => {
  let reads = 0;
  const expiries = new MirrorExpiries(new SimClock(), () => new Promise(() => reads++));
  void expiries.copy(Array.from({ length: 2000 }, (_, i) => ({ ...LEASED, lease: BigInt(i + 1) })));
  expect(reads).toBe(512);
});

test("a read covers the leases of waiting changes, but not for long, nor for later ones", async () => {
  const [clock, reads] = [new SimClock(), []];
  const expiries = new MirrorExpiries(clock, async (lease) => {
    reads.push(lease);
    return { TTL: Number(lease), grantedTTL: Number(lease) };
  });
  const [first, second, third, later] = [1n, 2n, 3n, 2n].map((lease) => ({ ...LEASED, lease }));
  await expiries.copy([first], () => [second, { ...LEASED, lease: 0n }, third]);
  expect((await expiries.copy([second]))[0].deadline.ttl_ms).toBe(2000);
  expect(reads.splice(0)).toEqual([1n, 2n, 3n]);
  await expiries.copy([later], () => [third]);
  clock.advance(1001);
  await expiries.copy([third]);
  expect(reads).toEqual([2n, 3n, 3n]);
});

test("etcd's mirror copies no expiry", async () => {
  const { pass, copy, source } = mirrored({ copiesExpiries: false });
  await pass(1000);
  expect([copy().endMs, source.reads]).toEqual([Infinity, 0]);
});

import { expect, test } from "bun:test";
import {
  AppliedWriteError,
  EtcdError,
  errAuthOldRevision,
  errInvalidAuthToken,
  errNoSpace,
  errPermissionDenied,
  GrpcCode,
} from "../../../api/index.ts";
import { latin1Bytes, latin1Text, utf8 } from "../../../base/bytes.ts";
import { applyTransfer, exportKeys, planTransfer, scan } from "../../../transfer/index.ts";
import { MemoryStore } from "../../../transfer/testing/memory-store.ts";
import { GrpcStore } from "./grpc-store.ts";

test("a page ends early if its values turn out to be large", async () => {
  const kv = { key: latin1Bytes("a1"), value: new Uint8Array(1 << 20), lease: 0n, mod_revision: 2 };
  async function* rangeStream({ limit }) {
    for (let i = 0; i < limit; i++) yield { range_response: { kvs: [kv] } };
  }
  const store = new GrpcStore({ client: { kv: { rangeStream } } });
  const request = { key: latin1Bytes("a"), isPrefix: true, revision: 0, limit: 512 };
  const { records, hasMore } = await store.readPage(request);
  expect([records.length, hasMore]).toEqual([4, true]);
});

test.each([errInvalidAuthToken, errAuthOldRevision].map((error) => [error.message, error]))(
  "a page is read in one call if its stream fails with %j",
  async (_message, error) => {
    const kvs = [{ key: latin1Bytes("a1"), value: utf8("v"), lease: 0n, mod_revision: 2 }];
    const kv = {
      async *rangeStream() {
        yield Promise.reject(error);
      },
      range: async () => ({ header: { revision: 2 }, kvs, count: 1 }),
    };
    const request = { key: latin1Bytes("a"), isPrefix: true, revision: 0, limit: 512 };
    expect((await new GrpcStore({ client: { kv } }).readPage(request)).records).toHaveLength(1);
  },
);

test("a large range is read completely, without counting all of it for each page", async () => {
  const names = Array.from({ length: 40_000 }, (_, i) => `a${100_000 + i}`);
  const kvs = names.map((name) => ({ key: latin1Bytes(name), value: [], lease: 0n }));
  const position = (key) => {
    const text = latin1Text(key);
    if (text.length === 1) return text === "a" ? 0 : names.length;
    return Number(text.slice(1, 7)) - 100_000 + (text.endsWith("\0") ? 1 : 0);
  };
  let largeCounts = 0;
  const store = new GrpcStore({}, async ({ key, range_end, limit }) => {
    const [start, end] = [position(key), position(range_end)];
    const count = end - start;
    if (count > 20_000) largeCounts++;
    const page = kvs.slice(start, Math.min(start + limit, end));
    return { header: { revision: 2 }, kvs: page, count, more: count > limit };
  });
  const pages = await Array.fromAsync(
    scan(store, { key: latin1Bytes("a"), isPrefix: true }, { revision: 0 }),
  );
  const read = pages.flatMap(({ records }) => records.map(({ key }) => latin1Text(key)));
  expect(read.join()).toBe(names.join());
  expect(largeCounts).toBe(5);
});

/** Runs a transfer whose first transaction fails with the error. Returns its last progress and its error. */
async function failingTransfer(kind, error, isApplied) {
  const store = new MemoryStore().put({ "a/1": "x" });
  const from = { key: latin1Bytes("a/"), isPrefix: true };
  let transfer = { kind, from, to: latin1Bytes("b/") };
  if (kind === "import") {
    const parts = await Array.fromAsync(exportKeys(new MemoryStore().put({ "a/2": "y" }), from));
    transfer = { kind, file: { open: () => parts.map(({ text }) => utf8(text)) } };
  }
  const grpcStore = new GrpcStore({}, () => {});
  store.failureOf = (each) => grpcStore.failureOf(each);
  store.around = (apply) => {
    if (isApplied) apply();
    throw error;
  };
  const outcome = { failure: null };
  const onProgress = (result) => Object.assign(outcome, result);
  await applyTransfer(store, await planTransfer(store, transfer), { onProgress }).catch((each) => {
    outcome.failure = each;
  });
  expect(store.commitCount).toBe(1);
  return outcome;
}

for (const kind of ["copy", "move", "import"]) {
  test(`${kind} reports a transaction as possibly applied unless it was rejected`, async () => {
    const { Canceled, Unknown, Internal, DataLoss } = GrpcCode;
    const errors = [Canceled, Unknown, Internal, DataLoss].map((code) => new EtcdError(code, "x"));
    for (const failure of [...errors, errNoSpace]) {
      const outcome = await failingTransfer(kind, failure, true);
      expect(outcome).toMatchObject({ failure, isInDoubt: true });
    }
    const rejected = await failingTransfer(kind, errPermissionDenied, false);
    expect(rejected).toMatchObject({ failure: errPermissionDenied, isInDoubt: false });
  });

  test(`${kind} counts a transaction whose response failed, and does not resend it`, async () => {
    const reason = "grpc: received message larger than max (9 vs. 8)";
    const text = `the request may have been applied, but its response cannot be received: ${reason}`;
    const errors = [new AppliedWriteError(3, true, reason), new EtcdError(GrpcCode.DataLoss, text)];
    for (const error of errors) {
      const outcome = await failingTransfer(kind, error, true);
      expect(outcome).toMatchObject({
        failure: null,
        isInDoubt: false,
        transactions: 1,
        revision: 3,
      });
    }
  });
}

test.each([
  [async () => ({ leases: [{ ID: 999n }] }), 256],
  [() => Promise.reject(new Error("denied")), 999],
])("a list of the leases saves the lookups of ended ones (%#)", async (leaseLeases, expected) => {
  let lookups = 0;
  const leaseTimeToLive = async ({ ID }) => {
    lookups++;
    return { keys: ID === 999n ? ["key"] : [] };
  };
  const store = new GrpcStore({ client: { lease: { leaseLeases, leaseTimeToLive } } }, () => {});
  const keys = [];
  for (let id = 1; id <= 999; id++) keys.push(...(await store.keysOfLease(id.toString(16))));
  expect([keys, lookups]).toEqual([["key"], expected]);
});

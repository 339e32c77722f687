import { expect, test } from "bun:test";
import { latin1Bytes, latin1Text } from "../../../base/bytes.ts";
import { scan } from "../../../transfer/index.ts";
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

test("a large range is read completely, without counting all of it for each page", async () => {
  const names = Array.from({ length: 40_000 }, (_, i) => `a${100_000 + i}`);
  const kvs = names.map((name) => ({ key: latin1Bytes(name), value: [], lease: 0n }));
  const position = (key) => {
    const text = latin1Text(key);
    if (text.length === 1) return text === "a" ? 0 : names.length;
    return Number(text.slice(1, 7)) - 100_000 + (text.endsWith("\0") ? 1 : 0);
  };
  let largeCounts = 0;
  const store = new GrpcStore(null, async ({ key, range_end, limit }) => {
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

import { expect, test } from "bun:test";
import { latin1Bytes } from "../base/bytes.ts";
import { MemoryStore } from "./testing/memory-store.ts";
import { undelete } from "./undelete.ts";

async function* spool(writes) {
  yield* await Array.fromAsync(writes);
}

test.each([
  ["with", spool],
  ["without", undefined],
])("an undelete above 64 MiB writes every key, %s a spool", async (_, spool) => {
  const store = new MemoryStore();
  const names = Array.from({ length: 66 }, (_, at) => `key${at}`);
  const value = new Uint8Array(1 << 20);
  const writes = names.map((name) => ({ key: latin1Bytes(name), value, expected: 0 }));
  expect(await undelete(store, writes, { spool })).toMatchObject({ written: names.length });
  expect([...store.states.at(-1).keys()]).toEqual(names);
});

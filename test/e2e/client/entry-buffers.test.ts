// Every entry owns exactly its buffers, so that a program can send, change or transfer them.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect } from "../../../src/client/public/index.ts";
import { startMember } from "../../support/reference-etcd.ts";

let member;
beforeAll(async () => {
  member = await startMember({ kind: "cairn", flags: ["--unsafe-no-fsync"] });
});
afterAll(() => member.remove());

for (const [transport, options] of Object.entries({ gRPC: {}, fetch: { fetch } })) {
  test.each([0, 1, 1000, 1001, 70_000])(`entries of %d bytes over ${transport}`, async (size) => {
    const [key, value] = ["k".repeat(Math.min(size, 2000) || 1), "v".repeat(size)];
    const consume = (entry) => {
      expect([entry.key, entry.value]).toEqual([key, value]);
      const buffers = [entry.keyBytes.buffer, entry.bytes.buffer];
      expect(buffers.map((buffer) => buffer.transfer().byteLength)).toEqual([key.length, size]);
    };
    for (const namespace of ["", "tenant/"]) {
      await using kv = connect(member.url, { ...options, namespace });
      const { revision } = await kv.put(key, value);
      await kv.transaction(async (t) => {
        for (const _ of ["stored", "written"]) {
          consume(await t.get(key));
          for await (const entry of t.list("k")) consume(entry);
          consume(await t.get(key));
          t.put(key, value);
        }
      });
      consume((await kv.put(key, value, { returnOld: true })).old);
      for (const entry of await kv.getMany([key, key])) consume(entry);
      for await (const entry of kv.list("k")) consume(entry);
      for await (const { entry, before } of kv.watch(key, { after: revision, withBefore: true })) {
        consume(entry);
        consume(before);
        break;
      }
      if (size === 1001) expect(Buffer.isBuffer((await kv.get(key)).bytes)).toBe(!options.fetch);
      await kv.delete(key);
    }
  });
}

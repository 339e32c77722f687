import { expect, test } from "bun:test";
import { EntryPool } from "./entry-pool.ts";

test("entries keep numbers of 48 bits, and a reused one has no history", () => {
  const pool = new EntryPool();
  const rows = [2 ** 32 - 1, 2 ** 32, 2 ** 40 + 5, 2 ** 48 - 1].map((n, i) => [
    n,
    2 ** 31 + i,
    n - 1,
    n - 2,
    i % 2 === 0,
    7 + i,
  ]);
  const ids = rows.map((row) => {
    const id = pool.add(9);
    pool.setNewest(id, ...row);
    pool.setHistory(id, 5);
    return id;
  });
  const fields = ["mod", "subAndTombstone", "create", "version", "isLeased", "valueBytes"];
  expect(ids.map((id) => fields.map((field) => pool[field](id)))).toEqual(rows);
  pool.remove(ids[1]);
  expect([pool.add(9), pool.history(ids[1])]).toEqual([ids[1], 0]);
});

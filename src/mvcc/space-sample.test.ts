import { expect, test } from "bun:test";
import { budget } from "../base/budget.ts";
import { utf8 } from "../base/bytes.ts";
import { openTestDatabase } from "../database/testing/open-test-database.ts";
import { Store } from "./store.ts";

test("a sample reads few records of deleted keys, however many prefixes they have", () => {
  const database = openTestDatabase();
  const store = Store.open({ database, onChanges: () => {} });
  for (let i = 0; i < 1000; i++) {
    const change = store.beginTransaction();
    change.put(utf8(`/jobs/${i}/state`), utf8("done"), 0n);
    change.end();
  }
  const deletion = store.beginTransaction();
  deletion.deleteRange(utf8("/"), utf8("0"));
  deletion.end();
  let reads = 0;
  const read = database.getRevision.bind(database);
  database.getRevision = (...revision) => {
    reads++;
    // This is what a read from a disk with 3 ms of latency costs.
    budget.spend(3000);
    return read(...revision);
  };
  const sample = store.beginSpaceSample();
  for (let isOver = false; !isOver; ) {
    const before = reads;
    budget.renew();
    isOver = sample.step();
    expect(reads - before).toBeLessThanOrEqual(1);
  }
  expect(reads).toBe(200);
  const prefixes = sample.result();
  expect(prefixes.length).toBe(1000);
  expect(prefixes[0]!.share).toBeCloseTo(0.001, 4);
});

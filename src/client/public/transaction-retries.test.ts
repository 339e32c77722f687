import { expect, test } from "bun:test";
import { CompactedError } from "./errors.ts";
import { Scope } from "./scope.ts";
import { TransactionRetries } from "./transaction-retries.ts";

test.each([
  [1000, 10],
  [60_000, 3],
])("compacted attempts of %d ms end the transaction after %d", (attemptMs, count) => {
  let nowMs = 0;
  const etcd = { clock: { monotonicMs: () => nowMs } };
  const retries = new TransactionRetries(new Scope(etcd, new Uint8Array(0), null), {});
  const lose = () => {
    retries.begin();
    nowMs += attemptMs;
    retries.noteCompaction(new CompactedError("compacted", 5));
  };
  for (let lost = 1; lost < count; lost++) lose();
  expect(lose).toThrow(`outlasted the history in ${count} attempts`);
});

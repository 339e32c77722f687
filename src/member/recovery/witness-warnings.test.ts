import { expect, test } from "bun:test";
import { witnessWarnings } from "./witness-warnings.ts";

test.each([
  [null, /^$/],
  [{ state: "inactive", holder: 0n }, /^$/],
  [{ state: "held", holder: 1n }, /^$/],
  [{ state: "held", holder: 2n }, /m2 holds the witness.* loses the writes/],
  [{ state: "failed", holder: 2n }, /m2 holds the witness/],
  [{ state: "held", holder: 3n }, /^Warning: 3 holds the witness/],
  [{ state: "failed", holder: 0n, message: "denied" }, /\(denied\).* lose its writes/],
  [{ state: "waiting", holder: 0n, message: "outdated" }, /\(outdated\).* lose its writes/],
])("a recovery warns if the other voter may have continued alone (%#)", (view, expected) => {
  const edge = { witness: view && { view: () => view } };
  const state = { membership: { member: (id) => ({ name: id === 3n ? "" : `m${id}` }) } };
  expect(witnessWarnings({ edge, state, memberId: 1n }).join()).toMatch(expected);
});

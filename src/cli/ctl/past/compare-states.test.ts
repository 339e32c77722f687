import { expect, test } from "bun:test";
import { utf8 } from "../../../base/bytes.ts";
import { singleKey } from "../../output/key-range.ts";
import { type ComparedState, differences } from "./compare-states.ts";

/** State with one key, always of the same revision. */
function stateOf(timeline: string, value: string): ComparedState {
  const revisions = { mod_revision: 7, create_revision: 7, version: 1, lease: 0n };
  const kv = { key: utf8("k"), value: utf8(value), ...revisions };
  return {
    liveSession: () => null,
    timeline: async () => timeline,
    range: async () => ({ header: undefined, kvs: [kv], more: false, count: 1 }),
    values: async () => [kv],
  };
}

test("a revision of another timeline says nothing about the value", async () => {
  const countOf = async (before: ComparedState, after: ComparedState) =>
    (await Array.fromAsync(differences(before, after, singleKey("k"), false))).length;
  expect(await countOf(stateOf("older", "1"), stateOf("", "2"))).toBe(1);
  expect(await countOf(stateOf("older", "1"), stateOf("", "1"))).toBe(0);
});

import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../../base/bytes.ts";
import { prefixRange, singleKey } from "../../output/key-range.ts";
import { type ComparedState, changedKeys, differences, GROUP_KEYS } from "./compare-states.ts";
import * as history from "./written-keys.ts";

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

test("the keys of the history are all compared, even if they fill several groups", async () => {
  const keys = Array.from({ length: 2 * GROUP_KEYS + 1 }, (_, i) => utf8(`k${1000 + i}`));
  using _ = spyOn(history, "writtenKeys").mockResolvedValue(keys);
  const [before, after] = [1, 2].map((mod_revision) => ({
    timeline: async () => "",
    range: async ({ key }) => ({ kvs: [{ key, mod_revision }] }),
  }));
  const changed = await Array.fromAsync(changedKeys(before, after, prefixRange("k")));
  expect(changed.map(({ key }) => key)).toEqual(keys);
});

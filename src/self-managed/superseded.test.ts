import { expect, test } from "bun:test";
import { isSuperseded } from "./superseded.ts";

test.each([
  ["has removed it", {}, true],
  ["still has it", { caller: "started" }, false],
  ["belongs to another cluster", { clusterId: 8n }, false],
  ["has a member that it has removed", { members: [{ id: 2n }] }, false],
])("whether a member is superseded by a peer that %s", (_, changes, expected) => {
  const peer = { kind: "running", clusterId: 7n, caller: "removed", members: [{ id: 3n }] };
  expect(isSuperseded(7n, [2n], new Map([["u3", { ...peer, ...changes }]]))).toBe(expected);
});

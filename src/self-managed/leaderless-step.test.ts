import { expect, test } from "bun:test";
import { leaderlessStep } from "./leaderless-step.ts";

test.each([
  [{}, false, "wait"],
  [{}, true, "recover"],
  [{ hasLeader: true }, true, "reject-recovery"],
  [{ caller: "removed" }, true, "leave"],
  [{ caller: "removed", clusterId: 8n }, false, "wait"],
])("a member without a leader, case %#", (changes, isRequested, expected) => {
  const peer = { kind: "running", clusterId: 7n, caller: "started", hasLeader: false, ...changes };
  expect(leaderlessStep(7n, new Map([["u2", peer]]), isRequested)).toBe(expected);
});

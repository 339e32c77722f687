import { expect, test } from "bun:test";
import { leaderlessStep } from "./leaderless-step.ts";

const LOG = { lastTerm: 3, lastIndex: 10 };
const PEER = { kind: "running", name: "m2", clusterId: 7n, caller: "started", members: [] };
const REMOVED_ID = 2n;
const MUTUAL = { caller: "removed", members: [{ id: REMOVED_ID }] };
const MAY_RECOVER = { kind: "wait", obstacle: null };
const IS_BEHIND = { kind: "wait", obstacle: expect.stringContaining("m2 has a more recent log") };

test.each([
  ["has the same log", {}, MAY_RECOVER],
  ["has a longer log", { lastIndex: 11 }, IS_BEHIND],
  ["has a shorter log with a later term", { lastTerm: 4, lastIndex: 9 }, IS_BEHIND],
  ["has a longer log with an earlier term", { lastTerm: 2, lastIndex: 11 }, MAY_RECOVER],
  ["has a leader", { hasLeader: true }, { kind: "follow" }],
  ["has removed it", { caller: "removed" }, { kind: "leave" }],
  ["and it have removed each other", MUTUAL, MAY_RECOVER],
  [
    "with a leader and it have removed each other",
    { ...MUTUAL, hasLeader: true },
    { kind: "leave" },
  ],
  ["belongs to another cluster", { caller: "removed", clusterId: 8n }, MAY_RECOVER],
])("a member without a leader, if a peer %s", (_, changes, expected) => {
  const peers = new Map([["u2", { ...PEER, ...LOG, ...changes }]]);
  expect(leaderlessStep(7n, LOG, [REMOVED_ID], peers)).toEqual(expected);
});

test("an outdated survivor names the latest log, and every peer that stands in its way", () => {
  const peers = new Map([
    ["u2", { ...PEER, lastTerm: 3, lastIndex: 99 }],
    ["u3", { ...PEER, name: "m3", lastTerm: 4, lastIndex: 9 }],
  ]);
  expect(leaderlessStep(7n, LOG, [], peers).obstacle).toMatch(
    /^m3 .*\(term 4, entry 9\).*\(term 3, entry 10\)\. Run this command on m3 .*Stopping m3 and m2 /,
  );
});

test("a member that has joined but never received an entry cannot recover the quorum", () => {
  const step = leaderlessStep(7n, { lastTerm: 0, lastIndex: 0 }, [], new Map());
  expect(step).toEqual({ kind: "wait", obstacle: "this member has no data" });
});

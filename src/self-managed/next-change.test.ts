import { expect, test } from "bun:test";
import { type ManagedMember, nextChange } from "./next-change.ts";

/** A name is followed by marks: `!` is down, `?` is a learner, `~` lags, and `-` lacks --self-managed. */
function memberOf(word: string, at: number): ManagedMember {
  const name = word.replace(/\W/g, "");
  return {
    id: BigInt(at + 1),
    name,
    peerUrls: [`http://${name}:2380`],
    isLearner: word.includes("?"),
    isHealthy: !word.includes("!"),
    isManaged: !/[!-]/.test(word),
    isCaughtUp: !word.includes("~"),
  };
}

// The first member is the leader.
test.each([
  [3, "m1 m2 m3", "", "settled"],
  [3, "m1 m2 m3!", "", "settled"],
  [3, "m1 m2 m3", "m4", "settled"],
  [null, "m1 m2 m3", "", "set-size 3"],
  [null, "m2 m3", "m1", "set-size 3"],
  [null, "m1 m2 m3 m4", "", "set-size 4"],
  [null, "m1 m2- m3!", "", "waiting for m2, m3 to run with --self-managed"],
  [
    null,
    "m1 m2- m3!",
    "m3",
    "waiting for an operator to remove m3, which lost its data before the cluster became self-managed (run: cairn ctl member remove 3 --endpoints URLS)",
  ],
  [3, "m1 m2 m3!", "m3", "remove m3"],
  [3, "m1 m2 m3", "m3", "waiting for m3 to stop, because another process has its name or URL"],
  [3, "m1 m2", "m4 m3", "add-learner m3"],
  [3, "m1 m2", "", "waiting for more members to start (2 of 3 have joined)"],
  [3, "m1 m2 m3?~", "", "waiting for the learner m3 to catch up"],
  [3, "m1 m2 m3?!", "", "waiting for the learner m3 to respond"],
  [3, "m1 m2 m3?", "", "promote m3"],
  [5, "m1 m2 m3 m4?!", "m5", "add-learner m5"],
  [3, "m1 m2 m9 m10 m11", "", "remove m11"],
  [3, "m1 m2 m3 m4! m5", "", "remove m4"],
  [3, "m1 m2! m3! m4 m5", "", "waiting for enough healthy voters to remove m5"],
  [3, "m4 m1! m2 m3", "", "transfer m2"],
  [1, "m2 m1! m3", "", "waiting for enough healthy voters to remove m3"],
  [3, "m2 m3 m4", "m1", "add-learner m1"],
  [3, "m2 m3 m4 m1?~", "", "waiting for the learner m1 to catch up"],
  [3, "m2 m3 m4 m1", "", "remove m4"],
])("size %p, members %p, applicants %p: %s", (size, members, applicants, expected) => {
  const change = nextChange({
    leader: 1n,
    size,
    founderCount: 3,
    members: members.split(" ").map(memberOf),
    applicants: (applicants.match(/\S+/g) ?? []).map((word, at) => memberOf(word, 100 + at)),
  });
  const action = `${change.kind} ${change.member?.name ?? change.size ?? ""}`.trim();
  expect(change.kind === "wait" ? change.activity : action).toBe(expected);
});

import { expect, test } from "bun:test";
import { FakeMember } from "../../client/testing/fake-member.ts";
import { runOurs } from "./testing/reference-program.ts";

/** Member 1 is the leader, and the member without an ID fails every request. */
function startFake(id, moves) {
  return FakeMember.start((name, { targetID }, call) => {
    if (id === null) return call.finish(9, "broken");
    if (name === "MoveLeader") moves.push([id, targetID]);
    call.answer({ header: { member_id: id }, leader: 1n });
  });
}

test.each([
  [[null, 2n, 1n], 0, [[1n, 2n]], /Failed to get the status/],
  [[null, 2n], 128, [], /no leader endpoint/],
  [[2n, null], 128, [], /no leader endpoint/],
  [[null, null], 1, [], /Error: .*broken/],
])("move-leader passes over the endpoints that fail (%#)", async (ids, code, expected, text) => {
  const moves = [];
  const members = await Promise.all(ids.map((id) => startFake(id, moves)));
  const endpoints = members.map(({ endpoint }) => endpoint).join();
  const result = await runOurs({ args: ["move-leader", "2"] }, endpoints);
  await Promise.all(members.map((member) => member.stop()));
  expect(result).toMatchObject({ code, stderr: expect.stringMatching(text) });
  expect(moves).toEqual(expected);
});

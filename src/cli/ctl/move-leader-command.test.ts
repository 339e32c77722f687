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

test("move-leader names the member that did not take over", async () => {
  const member = await FakeMember.start((name, _request, call) => {
    if (name === "MoveLeader") call.finish(4, "context deadline exceeded");
    else call.answer({ header: { member_id: 1n }, leader: 1n });
  });
  const { code, stderr } = await runOurs({ args: ["move-leader", "2b"] }, member.endpoint);
  await member.stop();
  expect([code, stderr]).toEqual([
    1,
    expect.stringMatching(/member 2b did not take over.*\nError/),
  ]);
});

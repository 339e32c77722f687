import { expect, mock, test } from "bun:test";
import { silentLogger } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { STATUS_UNKNOWN_REQUEST } from "../../server/index.ts";
import { keepLeaderArchiving } from "./archiving-leader.ts";

test.each([
  ["follows a leader without an archive", true, {}],
  ["follows a leader with an archive", false, { response: { status: 0 } }],
  ["gets no response", false, { response: null }],
  ["leads", false, { leader: 1n }],
  ["has no leader", false, { leader: 0n }],
  ["is a learner", false, { voters: [2n] }],
  ["is not ready", false, { isReady: false }],
  ["lags", false, { isLagging: true }],
  ["has a full disk", false, { fullReason: "full" }],
  ["stops archiving while it asks", false, { meanwhile: ({ stop }) => stop() }],
  ["stops while it asks", false, { meanwhile: ({ running }) => (running.isStopping = true) }],
  ["enters a new term while it asks", false, { meanwhile: ({ node }) => (node.term = () => 6) }],
])("a member that %s takes the leadership: %p", (_, expected, row) => {
  const { response = { status: STATUS_UNKNOWN_REQUEST }, leader = 2n, voters = [1n, 2n] } = row;
  const { isReady = true, isLagging = false, fullReason = null, meanwhile } = row;
  const clock = new SimClock();
  const raft = { configuration: { voters }, transferLeadership: mock() };
  const node = { raft, leader: () => leader, term: () => 5 };
  const request = (_id, _name, _body, _timeoutMs, respond) => {
    meanwhile?.({ running, node, stop });
    respond(response);
  };
  const running = {
    isStopping: false,
    member: {
      edge: { memberId: 1n, state: { node }, condition: () => ({ isReady, isLagging }) },
      options: { clock, transport: { request } },
      parts: { disks: { fullReason: () => fullReason } },
    },
  };
  const stop = keepLeaderArchiving(running, silentLogger);
  clock.advance(3000);
  expect(raft.transferLeadership.mock.calls).toEqual(expected ? [[1n]] : []);
});

import { expect, mock, test } from "bun:test";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { STATUS_UNKNOWN_REQUEST } from "../../server/index.ts";
import { shareLag } from "./share-lag.ts";

const LAG = { status: 0, body: utf8("42") };
const UNKNOWN = { status: STATUS_UNKNOWN_REQUEST, body: utf8("") };

test.each([
  ["follows a leader", [[42]], {}],
  ["leads", [], { leader: 1n }],
  ["has no leader", [], { leader: 0n }],
  ["gets no response", [], { response: null }],
  ["has a leader that does not know the request", [], { response: UNKNOWN }],
  ["asks a member that no longer leads", [], { response: { status: 0, body: utf8("NaN") } }],
  ["gets another leader while it asks", [], { laterLeader: 3n }],
])("a member that %s notes the lags %j, and reports its own", (_, expected, row) => {
  const { leader = 2n, laterLeader = leader, response = LAG } = row;
  const clock = new SimClock();
  const node = { leader: () => leader };
  const request = (_id, _name, _body, _timeoutMs, respond) => {
    node.leader = () => laterLeader;
    respond(response);
  };
  const edge = { memberId: 1n, state: { node }, answerPeers: mock() };
  const archiver = { lagSeconds: () => 7, noteLeaderLag: mock() };
  shareLag({ edge, options: { clock, transport: { request } } }, archiver);
  clock.advance(5000);
  expect(archiver.noteLeaderLag.mock.calls).toEqual(expected);

  const [[, answer]] = edge.answerPeers.mock.calls;
  const respond = mock(({ status, body }) => [status, utf8Text(body)]);
  answer(2n, null, respond);
  expect(respond).toHaveReturnedWith([0, "7"]);
});

// The renewal of a deadline waits for the log. On a slow link, it must not hold up the renewals of other leases.
import { expect } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { TestStream } from "../../../src/server/testing/test-call.ts";
import { long } from "../../support/marks.ts";
import { ClientCall } from "../clients/client-call.ts";
import { sendRequest } from "../clients/wire.ts";
import { keepAlive } from "../oracles/lease-oracle.ts";
import { QuietCluster } from "../scenarios/quiet-cluster.ts";

const { test } = long;

const [ORDINARY, DEADLINE] = [1n, 2n];

/** Returns a cluster with two leases of 3 s, whose links are busy with a put for about 6 s. */
function congested() {
  const quiet = new QuietCluster(3, { electionTimeoutMs: 1000, heartbeatIntervalMs: 100 });
  quiet.start();
  const leader = quiet.cluster.leader();
  const followers = quiet.cluster.members.filter((each) => each !== leader);
  const send = (method, fields) => {
    const call = new ClientCall(() => {});
    leader.process.input(0, () => sendRequest(leader.services, method, fields, call));
    quiet.rest(100);
  };
  send("LeaseGrant", { ID: ORDINARY, TTL: 3 });
  send("LeaseGrant", { ID: DEADLINE, TTL: 3, has_deadline: true });
  for (const { name } of followers) quiet.network.queue(leader.name, name).setBandwidth(20);
  send("Put", { key: utf8("large"), value: new Uint8Array(110_000) });
  return { quiet, leader, follower: followers[0] };
}

test("leases of both kinds survive if they are renewed through one follower", () => {
  const { quiet, leader, follower } = congested();
  const answers = new Map([ORDINARY, DEADLINE].map((id) => [id, []]));
  for (let round = 1; round <= 80; round++) {
    for (const [id, seconds] of answers) {
      const renew = () => keepAlive(follower.services, id, (ttl) => ttl >= 0 && seconds.push(ttl));
      follower.process.input(0, renew);
    }
    quiet.rest(100);
    expect(answers.get(ORDINARY).length).toBeGreaterThanOrEqual(round - 2);
    if (round === 40) expect(answers.get(DEADLINE)).toEqual([]);
  }
  for (const [id, seconds] of answers) {
    expect([leader.member.state.lessor.has(id), ...new Set(seconds)]).toEqual([true, 3]);
  }
});

test.each(["leader", "follower"])("a stream at the %s lets other renewals pass", (role) => {
  const { quiet, [role]: member } = congested();
  const stream = new TestStream(Infinity);
  const onMessage = (listener) => {
    for (const ID of [DEADLINE, ORDINARY]) listener({ ID });
  };
  const requests = { onMessage, onEnd() {}, pause() {}, resume() {} };
  member.process.input(0, () => member.services.lease.leaseKeepAlive(requests, stream));
  quiet.rest(1100);
  expect(stream.messages).toMatchObject([{ ID: ORDINARY, TTL: 3 }]);
});

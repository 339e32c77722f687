// A member that cannot apply entries sends its clients to the members that can.
import { expect, test } from "bun:test";
import { errNoLeader } from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { TestStream } from "../../../src/server/testing/test-call.ts";
import { long } from "../../support/marks.ts";
import { CLIENT_CONTEXT, ClientCall } from "../clients/client-call.ts";
import { sendRequest } from "../clients/wire.ts";
import { QuietCluster } from "./quiet-cluster.ts";

const key = utf8("k");
const name = utf8("lock");
const NO_REQUESTS = { onMessage() {}, onEnd() {}, pause() {}, resume() {} };

function started() {
  const quiet = new QuietCluster(3, { electionTimeoutMs: 1000, heartbeatIntervalMs: 100 });
  quiet.start();
  const leader = quiet.cluster.leader();
  const follower = quiet.cluster.members.find((each) => each !== leader);
  /** Locks and elections use promises, which run only between the steps of the simulation. */
  const rest = async (ms) => {
    for (let left = ms; left > 0; left -= 20) {
      quiet.rest(20);
      await new Promise(setImmediate);
    }
  };
  const send = async (member, method, fields, context) => {
    const outcome = {};
    const call = new ClientCall(
      (response, error) => Object.assign(outcome, { response, error }),
      context,
    );
    member.process.input(0, () => sendRequest(member.member.api, method, fields, call));
    await rest(200);
    return outcome;
  };
  const watch = (member, requireLeader) => {
    const stream = new TestStream(Infinity, requireLeader);
    member.process.input(0, () => member.member.api.watch.watch(NO_REQUESTS, stream));
    return stream;
  };
  return { quiet, leader, follower, rest, send, watch };
}

test("a follower with a hung disk serves only what needs no leader, until the disk recovers", async () => {
  const { leader, follower, rest, send, watch } = started();
  const [strict, plain] = [watch(follower, true), watch(follower, false)];
  follower.disk.stall(10_000);
  await send(leader, "Put", { key });
  const read = await send(follower, "Range", { key });
  await rest(2400);
  expect([strict.error, read.error]).toEqual([null, undefined]);
  await rest(600);
  expect([strict.error, read.error, plain.error]).toEqual([errNoLeader, errNoLeader, null]);

  const late = watch(follower, true);
  const serializable = { key, serializable: true };
  for (const [method, fields, error] of [
    ["Range", { key }, errNoLeader],
    ["Put", { key }, errNoLeader],
    ["Txn", { success: [{ request_put: { key } }] }, errNoLeader],
    ["MemberList", { linearizable: true }, errNoLeader],
    ["Range", serializable, null],
    ["Txn", { success: [{ request_range: serializable }] }, null],
    ["MemberList", {}, null],
    ["Status", {}, null],
  ]) {
    const outcome = await send(follower, method, fields, {
      ...CLIENT_CONTEXT,
      requireLeader: true,
    });
    expect([method, outcome.error]).toEqual([method, error]);
  }
  expect(late.error).toBe(errNoLeader);
  expect(follower.member.parts.gate.refuse(CLIENT_CONTEXT, "Liveness")).toBeNull();

  await rest(6000);
  expect((await send(follower, "Range", { key })).response.header.revision).toBe(2);
});

test("lock waiters and observers are released, and a waiter keeps its place for its retry", async () => {
  const { leader, follower, rest, send } = started();
  for (const ID of [1n, 2n, 3n]) await send(leader, "LeaseGrant", { ID, TTL: 60 });
  const holder = await send(leader, "Lock", { name, lease: 1n });
  const waiter = await send(follower, "Lock", { name, lease: 2n });
  const observer = new TestStream(Infinity);
  follower.process.input(0, () => sendRequest(follower.member.api, "Observe", { name }, observer));
  const candidate = await send(follower, "Campaign", { name, lease: 3n });
  follower.disk.stall(5000);
  await send(leader, "Put", { key });
  await rest(3500);
  for (const { error } of [waiter, candidate, observer]) expect(error).toBe(errNoLeader);

  const second = await send(leader, "Campaign", { name, lease: 3n });
  const first = await send(leader, "Lock", { name, lease: 2n });
  await rest(2000);
  await send(leader, "Unlock", { key: holder.response.key });
  expect([first.error, second.error]).toEqual([null, undefined]);
});

test("followers keep their clients if both of their disks hang", async () => {
  const { quiet, leader, follower, rest, send, watch } = started();
  const stream = watch(follower, true);
  for (const each of quiet.cluster.members) if (each !== leader) each.disk.stall(10_000);
  await send(leader, "Put", { key });
  await rest(8000);
  expect(stream.error).toBeNull();
});

test("members whose syncs all take between 0.5 and 3 seconds stay ready", async () => {
  const { quiet, leader, send } = started();
  const { members } = quiet.cluster;
  for (const { disk } of members) Object.assign(disk, { slowSyncMs: 500, syncMsMax: 2500 });
  const isUnready = ({ member }) =>
    member.parts.fitness.cause !== null || member.services.health.stalledDiskMs() > 0;
  for (let write = 0; write < 100; write++) {
    await send(leader, "Put", { key });
    expect([write, members.some(isUnready)]).toEqual([write, false]);
  }
});

long.test("five such members also stay ready while their logs begin new segments", async () => {
  const quiet = new QuietCluster(5, { electionTimeoutMs: 1000, heartbeatIntervalMs: 100 }, 6);
  quiet.start();
  const [leader, { members }] = [quiet.cluster.leader(), quiet.cluster];
  const segmentOf = ({ member }) => member.state.storage.wal.latestSegmentPath;
  const firstSegments = members.map(segmentOf);
  for (const { disk } of members) Object.assign(disk, { slowSyncMs: 500, syncMsMax: 2500 });
  const value = new Uint8Array(500);
  const put = () => sendRequest(leader.services, "Put", { key, value }, new ClientCall(() => {}));
  for (let write = 0; write < 400; write++) {
    leader.process.input(0, put);
    quiet.rest(200);
    for (const { services } of members) expect(services.health.stalledDiskMs()).toBe(0);
  }
  expect(members.map(segmentOf)).not.toEqual(firstSegments);
});

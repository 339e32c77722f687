// What the simulator once found, told again step by step.
import { expect, test } from "bun:test";
import { ClientCall } from "../clients/client-call.ts";
import { callMember, sendRequest } from "../clients/wire.ts";
import { initialClusterOf } from "../members/sim-cluster.ts";
import { keepAlive } from "../oracles/lease-oracle.ts";
import { GOOD_LINK } from "../world/sim-network.ts";
import { QuietCluster } from "./quiet-cluster.ts";

test("an idle member that was alone looks after the one that is added, without any client", () => {
  const whole = new QuietCluster(1);
  whole.start();
  whole.rest(10_000);
  const first = whole.cluster.members[0]!;
  let added = false;
  first.process.input(0, () =>
    first.services!.cluster.memberAdd(
      { peerURLs: ["http://m2.test:2380"], isLearner: false },
      new ClientCall((_response, error) => {
        expect(error).toBeNull();
        added = true;
      }) as never,
    ),
  );
  whole.until("the member is added", () => added);
  whole.rest(3000);
  const { membership } = first.member!.state;
  const remote = {
    clusterId: first.member!.clusterId,
    members: membership.members(),
    versions: new Map(membership.members().map(({ id }) => [id, membership.clusterVersion()])),
    addresses: new Map<string, string>(),
  };
  const initialCluster = initialClusterOf(["m1", "m2"]);
  const second = whole.cluster.addMachine({ kind: "join", initialCluster, remote });
  second.start();
  whole.until("the second is ready", () => second.isReady);
});

test("a follower far from its leader reads, though each answer takes longer than the time to the next question", () => {
  const timeouts = { electionTimeoutMs: 5000, heartbeatIntervalMs: 500, readMode: "safe" } as const;
  const far = new QuietCluster(3, timeouts);
  // To the leader, from there to a majority and back, and back here: 800 ms.
  far.network.heal({ ...GOOD_LINK, delayMsMin: 200 });
  far.start();
  const follower = far.cluster.members.find((each) => each !== far.cluster.leader())!;
  let isRead = false;
  const call = new ClientCall((_response, error) => {
    expect(error).toBeNull();
    isRead = true;
  });
  const options = { revision: 0, limit: 0, countOnly: false, serializable: false };
  const request = { kind: "range", key: "k", rangeEnd: "", ...options } as const;
  follower.process.input(0, () => callMember(follower.services!, request, 0, call as never));
  far.until("the follower answers", () => isRead, 2000);
});

test("a removed leader does not take itself for the whole cluster when one member remains", () => {
  const pair = new QuietCluster(2, { strictReconfigCheck: false });
  pair.start();
  const leader = pair.cluster.leader()!;
  const remaining = pair.cluster.members.find((each) => each !== leader)!;
  const feeds = [leader, remaining].map(({ member }) => member!.openFeed());
  leader.process.input(0, () =>
    leader.services!.cluster.memberRemove({ ID: leader.memberId }, new ClientCall(() => {})),
  );
  pair.until("both have applied the removal", () =>
    [leader, remaining].every(({ member }) => member!.state.membership.count() === 1),
  );
  // A member that is alone takes the archive over, which would fence the remaining member.
  expect(feeds.map((feed) => feed.isAlone())).toEqual([false, true]);
});

test("a leader with a longer election timeout promises no more than its successor keeps", () => {
  const quiet = new QuietCluster(3);
  const { members } = quiet.cluster;
  const [old, ...others] = members;
  for (const each of members) each.flags = { "election-timeout": each === old ? 5000 : 500 };
  quiet.start();
  const send = (member, method, fields) =>
    member.process.input(0, () =>
      sendRequest(member.services, method, fields, new ClientCall(() => {})),
    );
  send(quiet.cluster.leader(), "MoveLeader", { targetID: old.memberId });
  quiet.until("the transfer", () => quiet.cluster.leader() === old);
  send(old, "LeaseGrant", { ID: 1n, TTL: 10 });
  quiet.rest(3000);
  let promisedMs = 0;
  const renew = () => {
    const calledMs = quiet.world.nowMs;
    const note = (ttlSeconds) => (promisedMs = Math.max(promisedMs, calledMs + ttlSeconds * 1000));
    old.process.input(0, () => keepAlive(old.services, 1n, note));
    quiet.rest(100);
  };
  renew();
  for (const { name } of others) {
    quiet.network.cut(old.name, name);
    quiet.network.cut(name, old.name);
  }
  for (let at = 0; at < 30; at++) renew();
  quiet.until("the expiry", () => !others[0].member.state.lessor.has(1n));
  expect(promisedMs).toBeWithin(13_000, quiet.world.nowMs);
});

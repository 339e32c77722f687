// Fast failover with real processes. The election timeout is so long that it never expires during
// a test, so every election that the tests count was caused by a report that the leader is down.
import { expect } from "bun:test";
import { downGraceMs } from "../../../src/peer/index.ts";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { long } from "../../support/marks.ts";

const ELECTION_MS = 50_000;
/** A candidate waits for slow voters until its next tick, so rare ticks prevent split votes. */
const HEARTBEAT_MS = 2000;
const SHORT_TIMEOUTS = [
  "--heartbeat-interval=100",
  "--election-timeout=5000",
  "--initial-election-tick-advance=true",
];
const PUT = method("KV", "Put");
const DOWN = "peer is down";
const FAILOVER = "starting a fast failover";

const count = (member, text) => member.log().split(text).length - 1;

function create(size: number, proxied: boolean) {
  const command = cairnCommand("server");
  const flags = ["--initial-election-tick-advance=false"];
  const options = {
    command,
    size,
    proxied,
    heartbeatMs: HEARTBEAT_MS,
    electionMs: ELECTION_MS,
    flags,
  };
  return new ClusterProcesses({ ...options, ignoresLinks: true });
}

/** Only the first member has a short timeout. It wins the first election and hands over to the second. */
async function start(cluster) {
  for (let i = 0; i < cluster.options.size; i++) await cluster.make();
  const [first, leader] = cluster.members;
  for (const member of cluster.members) {
    member.spawn([...cluster.flagsOf("new"), ...(member === first ? SHORT_TIMEOUTS : [])]);
  }
  await cluster.waitHealthy();
  const targetID = (await leader.status()).memberId;
  await cluster.wait("the second member to lead", async () => {
    const current = await cluster.leader();
    if (current === leader) return true;
    await current?.client.unary(method("Maintenance", "MoveLeader"), { targetID });
    return false;
  });
  await first.kill();
  cluster.restart(first);
  await waitConnected(cluster);
  return { leader, followers: cluster.othersOf(leader), term: (await leader.status()).term };
}

/** Waits until every member is healthy and has a connection to every other one. */
async function waitConnected(cluster): Promise<void> {
  await cluster.waitHealthy();
  await cluster.wait("all connections", async () => {
    for (const { endpoint } of cluster.members) {
      const metrics = await (await fetch(`http://${endpoint}/metrics`)).text();
      const active = metrics.match(/^etcd_network_active_peers\{.*\} 1$/gm) ?? [];
      if (active.length < cluster.members.length - 1) return false;
    }
    return true;
  });
}

async function expectTerm(cluster, members, term: number): Promise<void> {
  await cluster.ask(PUT, { key: "k", value: "v" });
  await cluster.waitHealthy(members);
  for (const member of members) expect((await member.status()).term).toBe(term);
}

for (const size of [3, 5]) {
  long.test.concurrent(
    `a killed leader of ${size} members is replaced in one election`,
    async () => {
      await using cluster = create(size, false);
      const { leader, followers, term } = await start(cluster);
      await leader.kill();
      await expectTerm(cluster, followers, term + 1);
      expect(followers.filter((each) => count(each, FAILOVER) > 0).length).toBeGreaterThan(
        size / 2,
      );
    },
  );
}

long.test.concurrent("restarting proxies and a bad link do not depose the leader", async () => {
  await using cluster = create(3, true);
  const { leader, followers, term } = await start(cluster);
  // A call-back would bridge the first outage, and a port that is known to be closed causes no report.
  for (const { name } of cluster.members)
    cluster.links.set("outside", name, { blocksCallBacks: true });
  /** Stops the proxies in front of these members, and restarts them in this order. */
  const restartProxies = async (members, outage: () => Promise<unknown>) => {
    for (const member of members) cluster.stopProxy(member);
    await outage();
    for (const member of members) await cluster.startProxy(member);
    await waitConnected(cluster);
    await expectTerm(cluster, cluster.members, term);
  };
  const reportsOf = (members) => {
    const before = members.map((member) => count(member, DOWN));
    const haveReported = async () =>
      members.every((member, at) => count(member, DOWN) > before[at]);
    return () => cluster.wait("reports", haveReported);
  };
  // Both followers see a reset and refused dials for longer than the grace period.
  await restartProxies([leader], () => Bun.sleep(1.2 * downGraceMs(ELECTION_MS)));
  // One follower loses both of its connections with the leader.
  await restartProxies([leader, followers[0]], reportsOf([followers[0]]));
  // All connections break, and the followers can reach each other first.
  await restartProxies([...followers, leader], reportsOf(followers));
  expect(followers.map((each) => count(each, FAILOVER))).toEqual([1, 0]);
});

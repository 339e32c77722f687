// Three members, a fourth that joins as a learner and is promoted, and removals of all but two, on a real etcd and on
// cairn: the same calls to members in the same roles, the same answers, and the same ends of processes.

import { afterAll, expect, test } from "bun:test";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { familiesThatDiffer } from "../../support/metric-families.ts";
import { ClusterRoles } from "./cluster-roles.ts";
import { compareSteps, subjectIsReference } from "./harness.ts";
import { endLastChange } from "./member-changes.ts";

/** Strict checks want connections that are five seconds old. */
const UNHEALTHY = /unhealthy cluster/;
const NOT_IN_SYNC = /in sync with leader/;
const EARLY_MS = 3500;
const NOBODY = "4660";

/** Refused within the first seconds: no connection is old enough. */
async function tooEarly(world: ClusterRoles): Promise<boolean> {
  const peerURLs = ["http://127.0.0.1:1"];
  const changes = [
    ["leader", "MemberAdd", { peerURLs }],
    ["first", "MemberAdd", { peerURLs, isLearner: true }],
    ["leader", "MemberRemove", { ID: world.idOf("second") }],
  ] as const;
  for (const [role, name, request] of changes) {
    // On a slow machine the change would be accepted by now, and would break the cluster.
    if (performance.now() - world.startedMs >= EARLY_MS) return false;
    await world.call(role, "Cluster", name, request);
  }
  return true;
}

async function refusals(world: ClusterRoles): Promise<void> {
  await world.call("first", "Cluster", "MemberList", {});
  await world.call("second", "Cluster", "MemberList", { linearizable: true });
  const leader = world.idOf("leader");
  for (const role of ["leader", "first"]) {
    await world.call(role, "Maintenance", "MoveLeader", { targetID: NOBODY });
    await world.call(role, "Maintenance", "MoveLeader", { targetID: leader });
    await world.call(role, "Cluster", "MemberPromote", { ID: NOBODY });
    await world.call(role, "Cluster", "MemberPromote", { ID: leader });
    await world.call(role, "Cluster", "MemberRemove", { ID: NOBODY }, UNHEALTHY);
    await world.call(role, "Cluster", "MemberUpdate", { ID: NOBODY, peerURLs: ["http://a:1"] });
    const taken = [world.member("second").advertisedPeerUrl];
    await world.call(role, "Cluster", "MemberAdd", { peerURLs: taken }, UNHEALTHY);
    await world.call(role, "Cluster", "MemberUpdate", { ID: leader, peerURLs: taken });
  }
}

/** A learner joins and is promoted through a follower. */
async function join(world: ClusterRoles): Promise<void> {
  const { cluster } = world;
  const joiner = await cluster.make();
  world.give("joiner", joiner, "");
  const peerURLs = [joiner.advertisedPeerUrl];
  await world.call("first", "Cluster", "MemberAdd", { peerURLs, isLearner: true }, UNHEALTHY);
  const ID = world.idOf("joiner");
  await world.call("second", "Cluster", "MemberPromote", { ID });
  await world.call("leader", "Cluster", "MemberPromote", { ID });
  await world.call("leader", "Maintenance", "MoveLeader", { targetID: ID });
  const more = { peerURLs: ["http://127.0.0.1:2"], isLearner: true };
  await world.call("second", "Cluster", "MemberAdd", more);
  joiner.spawn(cluster.flagsOf("existing"));
  await cluster.waitHealthy([joiner]);
  await world.call("second", "Cluster", "MemberList", { linearizable: true });
  await world.call("second", "Cluster", "MemberPromote", { ID }, NOT_IN_SYNC);
  // The log is so short that a few entries behind are a tenth of it.
  await world.call("first", "Cluster", "MemberPromote", { ID }, NOT_IN_SYNC);
  await world.call("leader", "Cluster", "MemberList", { linearizable: true });
}

/** Removals, each through another member; who was removed ends by itself. */
async function leave(world: ClusterRoles): Promise<void> {
  const put = { key: "k", value: "v" };
  // A real etcd that has not applied every change of members ignores a transfer to it, and is never asked again.
  await endLastChange(world.member("first").client);
  await world.call("leader", "Maintenance", "MoveLeader", { targetID: world.idOf("first") });
  await world.waitForLeader("first");
  await world.call("leader", "KV", "Put", put);
  const second = { ID: world.idOf("second") };
  await world.call("leader", "Cluster", "MemberRemove", second, UNHEALTHY);
  await noteEnd(world, "second");
  await world.call("joiner", "Cluster", "MemberRemove", second);
  await world.call("joiner", "Cluster", "MemberUpdate", { ...second, peerURLs: ["http://a:1"] });
  const first = { ID: world.idOf("first") };
  // The leader, asked of another member: asked itself, a real one sometimes ends before it answers.
  await world.call("joiner", "Cluster", "MemberRemove", first, UNHEALTHY);
  await noteEnd(world, "first");
  await world.cluster.waitHealthy([world.member("leader"), world.member("joiner")]);
  await world.call("leader", "KV", "Put", put);
  await world.call("joiner", "Cluster", "MemberList", { linearizable: true });
}

async function noteEnd(world: ClusterRoles, role: string): Promise<void> {
  const member = world.member(role);
  const hasEnded = await member.waitForEnd();
  const log = member.log();
  world.note(`${role}: end`, null, {
    hasEnded,
    code: member.ended?.code ?? null,
    error: log.includes("the member has been permanently removed from the cluster"),
    advice: log.includes("data-dir used by this member must be removed"),
  });
}

async function metricsOf(world: ClusterRoles): Promise<string> {
  const answer = await fetch(`http://${world.member("first").endpoint}/metrics`);
  return await answer.text();
}

long.needs("etcd").describe("differential: membership of a cluster", () => {
  const worlds: ClusterRoles[] = [];

  afterAll(async () => {
    await Promise.all(worlds.map(({ cluster }) => cluster.remove()));
  });

  test(
    "members join, lead and leave alike",
    async () => {
      const kinds = ["etcd", subjectIsReference ? "etcd" : "cairn"] as const;
      const started = await Promise.allSettled(kinds.map((kind) => ClusterRoles.start(kind)));
      for (const each of started) if (each.status === "fulfilled") worlds.push(each.value);
      for (const each of started) if (each.status === "rejected") throw each.reason;
      const early = await Promise.all(worlds.map(tooEarly));
      if (!early.every(Boolean)) for (const { steps } of worlds) steps.splice(0);
      const [etcdMetrics, metrics] = await Promise.all(worlds.map(metricsOf));
      expect(familiesThatDiffer(etcdMetrics!, metrics!)).toEqual([]);
      await Promise.all(
        worlds.map(async (world) => {
          await refusals(world);
          await join(world);
          await leave(world);
        }),
      );
      const [reference, subject] = worlds;
      compareSteps(reference!.steps, subject!.steps);
      expect(subject!.steps.length).toBeGreaterThan(30);
    },
    TEST_MS,
  );
});

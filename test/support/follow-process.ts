// A cluster of the real etcd, and a cairn that follows it as a learner.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { method } from "../conformance/differential/grpc-client.ts";
import type { JsonObject } from "../conformance/differential/plain.ts";
import type { RandomSequence } from "../conformance/differential/random-sequence.ts";
import { cairnCommand } from "./cairn-command.ts";
import { ClusterMember } from "./cluster/cluster-member.ts";
import { ClusterProcesses, defaultTiming } from "./cluster/cluster-processes.ts";
import { freePort } from "./cluster/ports.ts";
import { referenceProgram } from "./reference.ts";

export function startEtcd(size: number, flags: readonly string[] = []): Promise<ClusterProcesses> {
  return ClusterProcesses.start({
    command: [referenceProgram("etcd")],
    size,
    flags: ["--bcrypt-cost=4", "--unsafe-no-fsync", ...flags],
  });
}

/** Of the user root, where a test switches authentication on. */
export const ROOT_PASSWORD = "secret";

/** A member that is not started yet. */
export async function newFollower(
  cluster: ClusterProcesses,
  flags: readonly string[] = [],
): Promise<ClusterMember> {
  const directory = join(cluster.directory, "follower");
  mkdirSync(directory);
  const [clientPort, peerPort] = [await freePort(), await freePort()];
  const place = { name: "follower", directory, clientPort, peerPort, advertisedPort: peerPort };
  const from = cluster.members.map(({ endpoint }) => `http://${endpoint}`).join();
  const command = [...cairnCommand("follow"), "--from", from, ...flags];
  return new ClusterMember(place, ["env", `CAIRN_FROM_PASSWORD=${ROOT_PASSWORD}`, ...command]);
}

/** The same timing as the cluster's, from which the shortest lease follows. */
export const followerFlags: readonly string[] = [
  ...["--heartbeat-interval", String(defaultTiming.heartbeatMs)],
  ...["--election-timeout", String(defaultTiming.electionMs)],
];

/** Random requests of all kinds. Refused ones are part of the history, too. */
export async function randomLoad(
  cluster: ClusterProcesses,
  sequence: RandomSequence,
  steps: number,
): Promise<void> {
  for (let i = 0; i < steps; i++) {
    const { service, name, request } = sequence.next();
    const able = cluster.members.filter(({ isRunning }) => isRunning);
    const { client } = able[i % able.length]!;
    const options = { timeoutMilliseconds: 3000 };
    const outcome = await client.unary(method(service, name), request, options);
    if (!("ok" in outcome)) continue;
    const { revision } = ((outcome.ok as JsonObject).header ?? {}) as JsonObject;
    if (revision !== undefined) sequence.revision = Number(revision);
  }
}

/**
 * Writes of several kinds, many at a time. Members of etcd do not stay equal under `randomLoad`, whose
 * transactions read compacted revisions (etcd#18667), so clusters get these.
 */
export async function plainLoad(cluster: ClusterProcesses, writes: number): Promise<void> {
  let revision = 0;
  const write = async (i: number): Promise<void> => {
    const able = cluster.members.filter(({ isRunning }) => isRunning);
    const call = async (service: string, name: string, request: JsonObject): Promise<void> => {
      const options = { timeoutMilliseconds: 3000 };
      const { client } = able[i % able.length]!;
      const outcome = await client.unary(method(service, name), request, options);
      if (!("ok" in outcome)) return;
      const header = ((outcome.ok as JsonObject).header ?? {}) as JsonObject;
      revision = Math.max(revision, Number(header.revision ?? 0));
    };
    const key = `k${i % 50}`;
    if (i % 97 === 0) await call("KV", "Compact", { revision: revision - 20 });
    else if (i % 31 === 0) await call("Lease", "LeaseGrant", { TTL: 600, ID: i + 1 });
    else if (i % 37 === 0) await call("Lease", "LeaseRevoke", { ID: i - (i % 31) + 1 });
    else if (i % 11 === 0) await call("KV", "DeleteRange", { key, range_end: `${key}z` });
    else if (i % 7 === 0) {
      const success = [
        { request_put: { key, value: "t" } },
        { request_put: { key: `t${i}`, value: "" } },
      ];
      await call("KV", "Txn", { success });
    } else
      await call("KV", "Put", { key, value: `${i}`, lease: i % 5 === 0 ? i - (i % 31) + 1 : 0 });
  };
  const atOnce = 20;
  for (let i = 0; i < writes; i += atOnce) {
    await Promise.all(Array.from({ length: atOnce }, (_, at) => write(i + at)));
  }
}

/** What two members say of keys, history and leases. */
export async function stateOf(member: ClusterMember, revision: number): Promise<JsonObject> {
  const call = async (service: string, name: string, request: JsonObject): Promise<JsonObject> => {
    const outcome = await member.client.unary(method(service, name), request);
    if ("ok" in outcome) return outcome.ok as JsonObject;
    throw new Error(`${member.name} ${name}: ${outcome.error.details}`);
  };
  const everything = { key: "\0", range_end: "\0" };
  const range = await call("KV", "Range", { ...everything, revision });
  const hash = await call("Maintenance", "HashKV", { revision });
  return {
    kvs: range.kvs ?? null,
    count: range.count ?? null,
    hash: hash.hash ?? null,
    compacted: hash.compact_revision ?? null,
  };
}

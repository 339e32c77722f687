// From three members to one that goes on alone with its data, as the real etcd does; and from one to two.

import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { method } from "../../conformance/differential/grpc-client.ts";
import type { JsonObject } from "../../conformance/differential/plain.ts";
import type { ClusterMember } from "../../support/cluster/cluster-member.ts";
import { type ClusterOptions, ClusterProcesses } from "../../support/cluster/cluster-processes.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { type MemberKind, serverCommand } from "../../support/reference-etcd.ts";

const KEYS = 20;
const ALL = { key: "\0", range_end: "\0", count_only: true };

const FORCED = "whose majority is lost goes on from one member's data";
long.needs("etcd").describe("a cluster of etcd", () => {
  test.concurrent(FORCED, () => forced("etcd"), TEST_MS);
});
long.describe("a cluster of cairn", () => {
  test.concurrent(FORCED, () => forced("cairn"), TEST_MS);
  test.concurrent(
    "that is forced onto one member keeps what was acknowledged",
    keepsAcknowledged,
    TEST_MS,
  );
  test.concurrent("that is forced onto one member keeps what was under way", keepsTail, TEST_MS);
  test.concurrent("of one takes another member in", grown, TEST_MS);
});

function startOf(
  kind: MemberKind,
  size: number,
  options: Omit<ClusterOptions, "command" | "size"> = {},
): Promise<ClusterProcesses> {
  return ClusterProcesses.start({ ...options, command: serverCommand(kind), size });
}

async function put(to: ClusterProcesses, key: string): Promise<void> {
  await to.ask(method("KV", "Put"), { key, value: key });
}

async function countOf(from: ClusterProcesses): Promise<number> {
  return Number((await from.ask(method("KV", "Range"), ALL)).count ?? 0);
}

const namesOf = (members: readonly JsonObject[]): unknown[] =>
  members.map((member) => member.name ?? "").sort();

async function forced(kind: MemberKind): Promise<void> {
  await using three = await startOf(kind, 3);
  const [survivor] = three.members;
  for (let i = 0; i < KEYS; i++) await put(three, `key-${i}`);
  const ids = (await three.memberList()).map((member) => member.ID);
  await killAllAndForce(three, survivor!);
  const left = await three.memberList();
  expect(namesOf(left)).toEqual(["m1"]);
  expect(ids).toContain(left[0]!.ID!);
  // The newest entry may not be known here as committed: etcd drops it then.
  expect(await countOf(three)).toBeGreaterThanOrEqual(kind === "etcd" ? KEYS - 1 : KEYS);
  await put(three, "after");
  await survivor!.kill();
  three.restart(survivor!);
  await three.waitHealthy();
  expect(namesOf(await three.memberList())).toEqual(["m1"]);
  expect(await countOf(three)).toBeGreaterThanOrEqual(KEYS);
}

async function killAllAndForce(three: ClusterProcesses, survivor: ClusterMember): Promise<void> {
  await Promise.all(three.members.map((member) => member.kill()));
  for (const lost of three.othersOf(survivor)) await three.forget(lost);
  const before = survivor.log().length;
  survivor.spawn([...three.flagsOf("new"), "--force-new-cluster"]);
  await three.waitHealthy();
  expect(survivor.log().slice(before)).toContain("forcing restart member");
}

/** One follower sleeps, so that the other has whatever was acknowledged; it does not know that it is committed. */
async function keepsAcknowledged(): Promise<void> {
  await using three = await startOf("cairn", 3);
  const leader = await three.waitForLeader();
  const [survivor, sleeper] = three.othersOf(leader);
  sleeper!.pause();
  const acknowledged: string[] = [];
  let sent = 0;
  let isOver = false;
  const writer = async (): Promise<void> => {
    while (!isOver) {
      const key = `written-${sent++}`;
      const answer = await leader.client.unary(method("KV", "Put"), { key, value: key });
      if ("ok" in answer) acknowledged.push(key);
      await Bun.sleep(1);
    }
  };
  const writers = Array.from({ length: 8 }, writer);
  await three.wait("acknowledged puts", async () => acknowledged.length >= 200);
  const killed = killAllAndForce(three, survivor!);
  isOver = true;
  await Promise.all([...writers, killed]);
  const keys = await keysOf(three);
  expect(acknowledged.filter((key) => !keys.has(key))).toEqual([]);
  expect(namesOf(await three.memberList())).toEqual([survivor!.name]);
}

/** Nobody hears of the leader's last entries: a new member, and a put behind it. */
async function keepsTail(): Promise<void> {
  // The leader stays one for as long as it takes to write both.
  // Otherwise a member is only taken in once the others have been connected for five seconds.
  const flags = ["--strict-reconfig-check=false"];
  await using three = await startOf("cairn", 3, { flags });
  const leader = await three.waitForLeader();
  await put(three, "before");
  for (const follower of three.othersOf(leader)) follower.pause();
  const added = "http://127.0.0.1:1";
  const calls = [
    leader.client.unary(method("Cluster", "MemberAdd"), { peerURLs: [added] }),
    three.wait("the new member in the log", async () => isInLog(leader, added)),
  ];
  await calls[1];
  calls.push(leader.client.unary(method("KV", "Put"), { key: "tail-key", value: "" }));
  await three.wait("the put in the log", async () => isInLog(leader, "tail-key"));
  await killAllAndForce(three, leader);
  await Promise.all(calls);
  expect([...(await keysOf(three))]).toEqual(["before", "tail-key"]);
  expect(namesOf(await three.memberList())).toEqual([leader.name]);
  await put(three, "after");
}

function isInLog({ dataDirectory }: ClusterMember, text: string): boolean {
  const directory = join(dataDirectory, "member", "wal");
  return readdirSync(directory).some((name) => readFileSync(join(directory, name)).includes(text));
}

async function keysOf(from: ClusterProcesses): Promise<Set<string>> {
  const { kvs } = await from.ask(method("KV", "Range"), { ...ALL, count_only: false });
  return new Set(((kvs ?? []) as JsonObject[]).map(({ key }) => String(key)));
}

async function grown(): Promise<void> {
  await using one = await startOf("cairn", 1);
  for (let i = 0; i < KEYS; i++) await put(one, `key-${i}`);
  await one.members[0]!.kill();
  one.restart(one.members[0]!);
  await one.waitHealthy();
  const second = await one.make();
  const added = { peerURLs: [second.advertisedPeerUrl] };
  // From here on two are needed for everything.
  const answer = await one.members[0]!.client.unary(method("Cluster", "MemberAdd"), added);
  expect("ok" in answer).toBe(true);
  second.spawn(one.flagsOf("existing"));
  await one.waitHealthy();
  expect(namesOf(await one.memberList())).toEqual(["m1", "m2"]);
  await put(one, "after");
  for (const member of one.members) {
    const answer = await member.client.unary(method("KV", "Range"), ALL);
    expect("ok" in answer && Number((answer.ok as JsonObject).count)).toBe(KEYS + 1);
  }
}

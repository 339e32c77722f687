// Members of a new cluster find each other through another cluster, of cairn or of etcd.

import { afterAll, expect, test as quickTest } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8 } from "../../../src/base/bytes.ts";
import { Client } from "../../../src/client/index.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import {
  freePort,
  type Member,
  type MemberKind,
  spawnMember,
  startMember,
} from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";

const { describe, test } = long;

const clock = new BunClock();
const members: Member[] = [];

afterAll(() => Promise.all(members.map((member) => member.remove())));

function clientOf({ endpoint }: Member): Client {
  return new Client({ clock, endpoints: [endpoint] });
}

async function joining(name: string, registry: Member, ...more: string[]): Promise<Member> {
  const ports = { client: await freePort(), peer: await freePort() };
  const directory = mkdtempSync(join(tmpdir(), "cairn-discovery-"));
  const endpoints = `--discovery-endpoints=${registry.endpoint}`;
  const flags = [`--name=${name}`, "--discovery-token=t1", endpoints, ...more];
  const member = spawnMember({ kind: "cairn", flags, isDiscovered: true }, directory, ports);
  members.push(member);
  return member;
}

describe("a new cluster meets at a registry", () => {
  const kinds: MemberKind[] = ["cairn", "etcd"];
  for (const kind of kinds) {
    (kind === "etcd" ? long.needs("etcd").test : test).concurrent(
      `of ${kind}, and whoever comes too late is refused`,
      async () => {
        const registry = await startMember({ kind });
        members.push(registry);
        const early = await joining("early", registry);
        expect(await early.exited).toBe(1);
        expect(early.log()).toContain("discovery: size key not found");

        const client = clientOf(registry);
        await client.kv.put({ key: utf8("/_etcd/registry/t1/_config/size"), value: utf8("2") });
        const pair = await Promise.all(["one", "two"].map((name) => joining(name, registry)));
        const own = clientOf(pair[0]!);
        const list = () => own.cluster.memberList({ linearizable: true }, { timeoutMs: TEST_MS });
        await until(async () => (await list()).members.every(({ name }) => name !== ""));
        expect((await list()).members.map(({ name }) => name).sort()).toEqual(["one", "two"]);

        const late = await joining("late", registry);
        expect(await late.exited).toBe(1);
        expect(late.log()).toContain("discovery: cluster is full");
        client.close();
        own.close();
      },
      TEST_MS,
    );
  }
});

test.concurrent("a member logs in at the registry with an auth token", async () => {
  const registry = await startMember({ kind: "cairn" });
  members.push(registry);
  const client = clientOf(registry);
  await client.kv.put({ key: utf8("/_etcd/registry/t1/_config/size"), value: utf8("1") });
  await client.auth.userAdd({ name: "root", password: "secret" });
  await client.auth.roleAdd({ name: "root" });
  await client.auth.userGrantRole({ user: "root", role: "root" });
  await client.auth.authEnable({});
  const { token } = await client.auth.authenticate({ name: "root", password: "secret" });
  client.close();
  const member = await joining("one", registry, `--discovery-auth-token=${token}`);
  await until(() => member.log().includes("discovery joined cluster successfully"));
  expect(member.log()).not.toContain(token);
});

test.concurrent(
  "a member that cannot start takes no place, and a token's slashes are cleaned",
  async () => {
    const registry = await startMember({ kind: "cairn" });
    members.push(registry);
    const client = clientOf(registry);
    await client.kv.put({ key: utf8("/_etcd/registry/t1/_config/size"), value: utf8("2") });
    const used = mkdtempSync(join(tmpdir(), "cairn-discovery-"));
    const archive = `--archive=file://${used}`;
    const former = await startMember({ kind: "cairn", flags: [archive] });
    await former.remove();
    const https = `--listen-metrics-urls=https://127.0.0.1:${await freePort()}`;
    for (const [cause, ...flags] of [
      [
        "address already in use",
        `--listen-metrics-urls=http://${registry.endpoint.replace("http://", "")}`,
      ],
      ["/missing.crt", https, "--cert-file=/missing.crt", "--key-file=/missing.key"],
      ["/dev/null/data", "--data-dir=/dev/null/data"],
      ["when joining existing initial cluster", "--initial-cluster-state=existing"],
      ["contains the data of a cluster", archive],
    ]) {
      const member = await joining("broken", registry, ...flags);
      expect(await member.exited).toBe(1);
      expect(member.log().trim().split("\n").at(-1)).toContain(cause);
    }
    rmSync(used, { recursive: true });
    const pair = [
      await joining("one", registry, "--discovery-token=/t1/"),
      await joining("two", registry, "--discovery-token=/t1/"),
    ];
    await until(() => pair.every((member) => member.log().includes("discovery joined cluster")));
    client.close();
  },
  TEST_MS,
);

quickTest(
  "a member checks its certificates before it contacts the registry",
  async () => {
    const contact = Promise.withResolvers<string>();
    const registry = createServer((socket) => {
      socket.destroy();
      contact.resolve("contacted the registry");
    });
    await new Promise<void>((done) => registry.listen(0, "127.0.0.1", done));
    const member = await joining(
      "broken",
      { endpoint: `127.0.0.1:${registry.address().port}` },
      `--listen-metrics-urls=https://127.0.0.1:${await freePort()}`,
      "--cert-file=/missing.crt",
      "--key-file=/missing.key",
    );
    const outcome = await Promise.race([member.exited, contact.promise]);
    registry.close();
    expect(outcome).toBe(1);
    expect(member.log()).toContain("/missing.crt");
  },
  TEST_MS,
);

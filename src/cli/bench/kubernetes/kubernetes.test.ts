// Runs `cairn bench kubernetes` with a few nodes against a member.

import { afterAll, expect } from "bun:test";
import { cairnCommand } from "../../../../test/support/cairn-command.ts";
import { long } from "../../../../test/support/marks.ts";
import { type Member, startMember } from "../../../../test/support/reference-etcd.ts";
import { until } from "../../../../test/support/until.ts";
import { EMPTY_BYTES, rangeOfPrefix, utf8, utf8Text } from "../../../base/bytes.ts";
import { Client } from "../../../client/index.ts";
import { BunClock } from "../../../io/bun/index.ts";

const { test } = long;

let member: Member;
let client: Client;

long.beforeAll(async () => {
  member = await startMember({ kind: "cairn" });
  client = new Client({ clock: new BunClock(), endpoints: [member.endpoint] });
});

afterAll(async () => {
  client?.close();
  await member?.remove();
});

function startBench(...args: string[]) {
  return startBenchOn(member, args);
}

function startBenchOn({ endpoint }: Member, args: string[]) {
  const command = [...cairnCommand("bench"), "kubernetes", "--endpoints", endpoint, ...args];
  const child = Bun.spawn(command, { stdout: "pipe", stderr: "pipe" });
  const ended = Promise.all([child.exited, child.stdout.text(), child.stderr.text()]);
  return { child, ended: ended.then(([code, out, err]) => ({ code, out, err })) };
}

async function readKeys(): Promise<{ keys: string[]; revision: number }> {
  const { kvs, header } = await client.kv.range({ ...rangeOfPrefix(EMPTY_BYTES), keys_only: true });
  return { keys: kvs.map(({ key }) => utf8Text(key)), revision: header!.revision };
}

test("a run delivers every write to three watchers, and leaves no keys", async () => {
  const { code, out, err } = await startBench(
    ...["--nodes", "20", "--duration", "1s", "--pod-lifetime", "1m", "--list-interval", "1s"],
    ...["--compact-interval", "1s", "--json"],
  ).ended;
  expect([code, err]).toEqual([0, ""]);
  expect(JSON.parse(out).runs).toMatchObject([
    {
      pods: 600,
      writes: { leases: 2, pods: 80, never_sent: 0 },
      events: { latency: { count: 3 * 82 }, lost: 0, undelivered: 0, unexpected: 0 },
      reads: { latency: { count: 50 } },
      lists: { latency: { count: 1 }, pages: 2, method: "RangeStream" },
      key_lists: { latency: { count: 1 } },
      compactions: 1,
      error_count: 0,
    },
  ]);
  expect((await readKeys()).keys).toEqual([]);
});

test("a store that is in use or too small is rejected without a write", async () => {
  const rejections = [
    ["/registry/pods/default/web", "1", "--allow-other-keys"],
    ["/cairn-bench/kubernetes/compact_rev_key", "1", "If no other benchmark is running"],
    ["/a", "100000", "of the database quota are free"],
  ] as const;
  for (const [key, nodes, message] of rejections) {
    await client.kv.put({ key: utf8(key) });
    const before = await readKeys();
    const { code, err } = await startBench("--nodes", nodes).ended;
    expect(code).toBe(1);
    expect(err).toContain(message);
    expect(await readKeys()).toEqual(before);
    await client.kv.deleteRange({ key: utf8(key) });
  }
});

test("an interrupted run deletes its own keys and no others", async () => {
  await client.kv.put({ key: utf8("/other") });
  const { child, ended } = startBench("--nodes", "2", "--duration", "10m", "--allow-other-keys");
  try {
    await until(async () => (await readKeys()).keys.length > 60);
  } finally {
    child.kill("SIGINT");
  }
  expect(await ended).toMatchObject({ code: 130, err: expect.stringContaining("interrupted") });
  expect((await readKeys()).keys).toEqual(["/other"]);
  await client.kv.deleteRange({ key: utf8("/other") });
});

long.needs("etcd").describe("with an etcd that lacks RangeStream", () => {
  test("lists fall back to Range", async () => {
    const etcd = await startMember({ kind: "etcd" });
    try {
      const { out } = await startBenchOn(etcd, ["--nodes=20", "--duration=100ms", "--json"]).ended;
      expect(JSON.parse(out).runs).toMatchObject([
        {
          reads: { latency: { count: 1 } },
          lists: { pages: 2, method: "Range" },
          key_lists: { latency: { count: 1 } },
          error_count: 0,
        },
      ]);
    } finally {
      await etcd.remove();
    }
  });
});

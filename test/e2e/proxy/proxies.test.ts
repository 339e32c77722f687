// `etcd gateway` and `etcd grpc-proxy` in front of one member: the real etcdctl says the same through ours as through
// etcd's own, and no event is lost when connections to the member break.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { WatchResponse } from "../../../src/api/index.ts";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { normalOutput } from "../../../src/cli/ctl/testing/normal-output.ts";
import { TcpProxy } from "../../../src/cli/proxy/tcp-proxy.ts";
import { Client } from "../../../src/client/index.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { silentLogger } from "../../../src/io/index.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long, needs } from "../../support/marks.ts";
import { referenceProgram } from "../../support/reference.ts";
import {
  freePort,
  type Member,
  type MemberKind,
  serverCommand,
  startMember,
} from "../../support/reference-etcd.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";

const EVENTS = 200;
const clock = new BunClock();

interface Running {
  readonly address: string;
  stop(): Promise<number | null>;
}

const running: Running[] = [];

async function startProxy(kind: MemberKind, ...words: readonly string[]): Promise<Running> {
  const address = `127.0.0.1:${await freePort()}`;
  const flags = [`--listen-addr=${address}`];
  if (words[0] === "grpc-proxy") flags.push(`--advertise-client-url=${address}`);
  const child = Bun.spawn({
    cmd: [...serverCommand(kind), ...words, ...flags],
    env: { PATH: process.env.PATH ?? "" },
    stdout: "ignore",
    stderr: "ignore",
  });
  const proxy = {
    address,
    async stop() {
      child.kill("SIGTERM");
      await child.exited;
      return child.exitCode;
    },
  };
  running.push(proxy);
  const client = new Client({ clock, endpoints: [address] });
  await client.kv.range({ key: utf8("x") }, { timeoutMs: WAIT_MS });
  client.close();
  return proxy;
}

let member: Member;

beforeAll(async () => {
  member = await startMember({ kind: "cairn" });
});

afterAll(async () => {
  await Promise.all(running.map((proxy) => proxy.stop()));
  await member?.remove();
});

/** Each line of the list is one run of etcdctl. */
const COMMANDS = `put a 1
put a 2 --prev-kv
put b 3
get a
get a b --consistency=s
get --prefix  -w fields
get a --consistency=s
put a 4
get a --consistency=s
get a --rev=100000
del b --prev-kv
txn -w simple
lease grant 600
lease keep-alive --once 123
lease timetolive 123
watch a --rev=2 --nosuch
compaction 1000000
lock l echo held
endpoint health
alarm list
role list
auth status
user get nobody`.split("\n");

needs("etcd").describe("grpc-proxy", () => {
  long.test("etcdctl says the same through ours as through etcd's", async () => {
    const said: unknown[][] = [];
    for (const kind of ["etcd", "cairn"] as const) {
      const namespace = `--namespace=/${kind}/`;
      const start = ["grpc-proxy", "start", `--endpoints=${member.endpoint}`, namespace];
      const { address } = await startProxy(kind, ...start);
      const outputs: unknown[] = [];
      for (const line of COMMANDS) {
        const cmd = [referenceProgram("etcdctl"), `--endpoints=${address}`, ...line.split(" ")];
        const { code, stdout, stderr } = await runProgram({ cmd, limitMs: WAIT_MS });
        const plain = stdout.replaceAll(/"(?:Revision|\w+Revision|RaftTerm)" : \d+/g, "N");
        const error = stderr.replace(/^\{.*\n/gm, "").replaceAll(/revision \d+/g, "revision N");
        outputs.push([line, code, normalOutput(plain), normalOutput(error)]);
      }
      said.push(outputs);
    }
    expect(said[1]!).toEqual(said[0]!);
  });
});

test("only cairn's clients are told of progress at a compaction, also behind grpc-proxy", async () => {
  const proxy = await startProxy("cairn", "grpc-proxy", "start", `--endpoints=${member.endpoint}`);
  const clients = [member.endpoint, proxy.address].map(
    (each) => new Client({ clock, endpoints: [each] }),
  );
  const create_request = { key: utf8("idle"), progress_notify: true };
  /** The number of events in each response that a watcher has received. */
  const seen = {};
  for (const [at, client] of clients.entries()) {
    for (const isForEtcdClient of [false, true]) {
      const counts = [];
      seen[`${isForEtcdClient ? "etcd's" : "cairn's"} client, ${["direct", "proxy"][at]}`] = counts;
      const onMessage = ({ events }) => counts.push(events.length);
      const listener = { onMessage, onClose() {} };
      const stream = await client.stream("/etcdserverpb.Watch/Watch", listener, {
        isForEtcdClient,
      });
      stream.send({ create_request });
    }
  }
  const abort = new AbortController();
  for (const [name, query] of [
    ["cairn's client, JSON", "?heartbeat=9999"],
    ["etcd's client, JSON", ""],
  ]) {
    const body = JSON.stringify({ create_request: { ...create_request, key: btoa("idle") } });
    const request = { method: "POST", body, signal: abort.signal };
    const response = await fetch(`http://${member.endpoint}/v3/watch${query}`, request);
    seen[name] = [];
    const write = (chunk) => {
      for (const line of utf8Text(chunk).match(/^{"result".*/gm) ?? [])
        seen[name].push(JSON.parse(line).result.events?.length ?? 0);
    };
    response.body.pipeTo(new WritableStream({ write })).catch(() => {});
  }
  await until(() => Object.values(seen).every((counts) => counts.length > 0));
  const { kv } = clients[0];
  await kv.compact({ revision: (await kv.put({ key: utf8("other") })).header.revision });
  await kv.put({ key: utf8("idle") });
  await until(() => Object.values(seen).every((counts) => counts.includes(1)));
  for (const [name, counts] of Object.entries(seen))
    expect(counts, name).toEqual(name.startsWith("cairn") ? [0, 0, 1] : [0, 1]);
  abort.abort();
  for (const client of clients) client.close();
});

describe("no event is lost", () => {
  long.test("when connections between grpc-proxy and member break", async () => {
    const cut = async (): Promise<TcpProxy> => {
      const [host, port] = member.endpoint.split(":") as [string, string];
      const targets = [{ host, port: Number(port) }];
      const link = new TcpProxy({ targets, retryMs: 0, clock, log: silentLogger });
      await link.listen({ host: "127.0.0.1", port: linkPort });
      return link;
    };
    const linkPort = await freePort();
    let link = await cut();
    const endpoints = `--endpoints=127.0.0.1:${linkPort}`;
    const { address } = await startProxy("cairn", "grpc-proxy", "start", endpoints);
    const through = new Client({ clock, endpoints: [address] });
    const direct = new Client({ clock, endpoints: [member.endpoint] });
    const seen: string[][] = [[], [], []];
    let created = 0;
    const { header } = await direct.kv.put({ key: utf8("w/"), value: utf8("first") });
    for (const [i, start_revision] of [0, 0, header!.revision + 1].entries()) {
      through.watch.watch(
        { key: utf8("w/"), range_end: utf8("w0"), start_revision },
        {
          onResponse: (response: WatchResponse) => {
            if (response.created) created++;
            for (const { kv } of response.events) seen[i]!.push(utf8Text(kv!.value));
          },
          onEnd: (error) => seen[i]!.push(`ended: ${error?.message}`),
        },
      );
    }
    await until(() => created === 3);
    const expected: string[] = [];
    for (let i = 0; i < EVENTS; i++) {
      expected.push(String(i));
      await direct.kv.put({ key: utf8(`w/${i % 7}`), value: utf8(String(i)) });
      if (i % 50 !== 25) continue;
      link.close();
      link = await cut();
    }
    await until(() => seen.every((values) => values.length >= EVENTS));
    expect(seen).toEqual([expected, expected, expected]);
    const metrics = await (await fetch(`http://${address}/proxy/metrics`)).text();
    expect(metrics).toContain("etcd_grpc_proxy_watchers_coalescing_total 2\n");
    through.close();
    direct.close();
    link.close();
  });
});

test("a gateway passes over an endpoint that does not answer, and ends in good order", async () => {
  const dead = await freePort();
  const endpoints = `--endpoints=127.0.0.1:${dead},${member.endpoint}`;
  const gateway = await startProxy("cairn", "gateway", "start", endpoints);
  const health = await fetch(`http://${gateway.address}/health`);
  expect(await health.text()).toContain('"health":"true"');
  expect(await gateway.stop()).toBe(0);
});

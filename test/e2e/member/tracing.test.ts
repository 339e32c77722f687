// Traces of calls as a collector gets them: what etcd sends is sent here too, a client's trace goes on in the member,
// and a collector that is down holds up nobody.

import { afterEach, expect, test } from "bun:test";
import { join } from "node:path";
import * as grpcJs from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import {
  type CollectedSpan,
  type Collector,
  startCollector,
} from "../../support/otlp-collector.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import {
  freePort,
  type Member,
  type MemberKind,
  startMember,
} from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";

const TRACE_ID = "0af7651916cd43dd8448eb211c80319c";
const PARENT_ID = "b7ad6b7169203331";
const SAMPLED = { traceparent: `00-${TRACE_ID}-${PARENT_ID}-01`, tracestate: "shop=7" };
const NOT_SAMPLED = { traceparent: `00-${TRACE_ID}-${PARENT_ID}-00` };
const ALL = 1_000_000;
const KEY = Buffer.from("k");

const ends: (() => unknown)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
});

async function startTraced(kind: MemberKind, address: string, rate: number): Promise<Member> {
  const prefix = "--experimental-distributed-tracing";
  const member = await startMember({
    kind,
    flags: [
      "--experimental-enable-distributed-tracing",
      ...[`${prefix}-address=${address}`, `${prefix}-sampling-rate=${rate}`],
      ...[`${prefix}-service-name=store`, `${prefix}-instance-id=m1`],
    ],
    environment: { OTEL_RESOURCE_ATTRIBUTES: "deployment=test%20run,service.name=other" },
  });
  ends.push(() => member.remove());
  return member;
}

async function collector(): Promise<Collector> {
  const made = await startCollector();
  ends.push(() => made.stop());
  return made;
}

const { etcdserverpb } = grpcJs.loadPackageDefinition(
  loadSync(join(repositoryDirectory, "src/api/proto/rpc.proto"), { keepCase: true }),
) as unknown as { etcdserverpb: Record<string, grpcJs.ServiceClientConstructor> };

/** A client that adds headers to a call, as one that traces its own calls does. */
function clientOf(member: Member, service: string) {
  const credentials = grpcJs.credentials.createInsecure();
  const client = new etcdserverpb[service]!(member.endpoint, credentials);
  ends.push(() => client.close());
  return client as unknown as Record<string, CallableFunction>;
}

function metadata(headers: Record<string, string>): grpcJs.Metadata {
  const made = new grpcJs.Metadata();
  for (const [name, value] of Object.entries(headers)) made.set(name, value);
  return made;
}

function callsOf(member: Member) {
  const kv = clientOf(member, "KV");
  /** Gives the code of the answer. */
  return (name: string, request: object, headers: Record<string, string> = {}) =>
    new Promise<number>((done) =>
      kv[name]!(request, metadata(headers), (error: grpcJs.ServiceError | null) =>
        done(error?.code ?? 0),
      ),
    );
}

async function watchOnce(member: Member): Promise<void> {
  const watch = clientOf(member, "Watch").Watch!(new grpcJs.Metadata());
  const answered = new Promise((done) => watch.once("data", done));
  watch.on("error", () => {});
  watch.write({ create_request: { key: KEY } });
  await answered;
  watch.cancel();
}

async function viaGateway(member: Member, headers: Record<string, string>): Promise<void> {
  const body = JSON.stringify({ key: KEY.toString("base64") });
  await (await fetch(`${member.url}/v3/kv/range`, { method: "POST", body, headers })).text();
}

/** The same calls for etcd and for cairn; the member has ended and sent everything when it returns. */
async function traceCalls(kind: MemberKind, rate: number): Promise<readonly CollectedSpan[]> {
  const { address, spans } = await collector();
  const member = await startTraced(kind, address, rate);
  const call = callsOf(member);
  await call("Put", { key: KEY, value: KEY });
  await call("Put", { key: KEY, lease: 5 });
  await call("Range", { key: KEY }, SAMPLED);
  await call("Range", { key: KEY }, NOT_SAMPLED);
  await call("Range", {}, { traceparent: "garbage" });
  await watchOnce(member);
  await viaGateway(member, { "Grpc-Metadata-traceparent": SAMPLED.traceparent });
  await viaGateway(member, { traceparent: SAMPLED.traceparent });
  await member.stop();
  return spans;
}

const serverSpans = (spans: readonly CollectedSpan[]) =>
  spans.filter(({ kind }) => kind === "SPAN_KIND_SERVER");

/** What etcd and cairn must agree on; a random trace id says only that there is no parent. */
const outline = (spans: readonly CollectedSpan[]): string[] =>
  serverSpans(spans)
    .map(({ name, traceId, parentId, traceState, status, resource }) =>
      JSON.stringify([
        ...[name, parentId === "" ? "new" : traceId, parentId, traceState, status.code],
        Object.entries(resource).sort(),
      ]),
    )
    .sort();

long.needs("etcd").describe("traces beside a real etcd's", () => {
  test.each([ALL, 0])(
    "of %p in a million: the same spans, parents and resource",
    async (rate) => {
      const [ours, theirs] = [await traceCalls("cairn", rate), await traceCalls("etcd", rate)];
      expect(outline(ours)).toEqual(outline(theirs));
      expect(serverSpans(ours).length).toBe(rate === 0 ? 2 : 7);
    },
    TEST_MS,
  );
});

long.describe("traces", () => {
  test(
    "a put says how long its commit and its application took",
    async () => {
      const { address, spans } = await collector();
      const member = await startTraced("cairn", `dns:///${address}`, ALL);
      await callsOf(member)("Put", { key: KEY, lease: 5 });
      await member.stop();
      const put = spans.find(({ name }) => name === "etcdserverpb.KV/Put")!;
      expect(put.attributes).toEqual({
        "rpc.system.name": "grpc",
        "rpc.method": "etcdserverpb.KV/Put",
        "rpc.response.status_code": "NOT_FOUND",
        "server.address": "127.0.0.1",
        "server.port": Number(new URL(member.url).port),
      });
      const parts = spans.filter(({ parentId }) => parentId === put.spanId);
      expect(parts.map(({ name, kind }) => [name, kind])).toEqual([
        ["commit", "SPAN_KIND_INTERNAL"],
        ["apply", "SPAN_KIND_INTERNAL"],
      ]);
      const [commit, apply] = parts as [CollectedSpan, CollectedSpan];
      const order = [put.startNs, commit.startNs, commit.endNs, apply.startNs, apply.endNs];
      expect([...order, put.endNs]).toEqual([...order, put.endNs].sort((a, b) => Number(a - b)));
      expect(new Set(spans.map(({ traceId }) => traceId)).size).toBe(1);
    },
    TEST_MS,
  );

  test(
    "a request to the HTTP API has a span that names its route, but not its key",
    async () => {
      const { address, spans } = await collector();
      const member = await startTraced("cairn", address, 0);
      await fetch(`${member.url}/kv/secret`, { method: "PUT", body: "1", headers: SAMPLED });
      await fetch(`${member.url}/kv/secret`, { headers: NOT_SAMPLED });
      await member.stop();
      expect(spans.map(({ name }) => name)).toEqual(["commit", "apply", "PUT /kv/{name}"]);
      expect(spans[2]).toMatchObject({
        parentId: PARENT_ID,
        traceState: "shop=7",
        attributes: { "http.route": "/kv/{name}", "http.response.status_code": 200 },
      });
    },
    TEST_MS,
  );

  test(
    "a collector that is down is named once and holds up nobody",
    async () => {
      const member = await startTraced("cairn", `127.0.0.1:${await freePort()}`, ALL);
      const call = callsOf(member);
      const complaints = () => member.log().match(/failed to export traces.*/g) ?? [];
      let reads = 0;
      await until(async () => {
        expect(await call("Range", { key: KEY })).toBe(0);
        reads++;
        return complaints().length > 0;
      });
      expect(reads).toBeGreaterThan(1);
      // The first batch is still being retried, so only a full queue drops spans.
      await Promise.all(Array.from({ length: 2100 }, () => call("Range", { key: KEY })));
      const page = await (await fetch(`${member.url}/metrics`)).text();
      const dropped = /^cairn_tracing_spans_total\{result="dropped"\} (\d+)$/m.exec(page)![1];
      expect(Number(dropped)).toBeGreaterThan(0);
      await member.stop();
      expect(complaints()).toHaveLength(1);
      expect(complaints()[0]).toContain("connection refused");
    },
    TEST_MS,
  );
});

// A write whose response fails reports its revision and its branch through every interface.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as grpcJs from "@grpc/grpc-js";
import protobuf from "protobufjs";
import { encoded, encodeTxnRequest } from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { connect as connectFetch } from "../../../src/client/public/fetch.ts";
import { AppliedError, connect } from "../../../src/client/public/index.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { TEST_MS, WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { freePort, serverCommand, startMember } from "../../support/reference-etcd.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";

/** The member cannot send both values, and the proxy cannot receive even one. */
const VALUE = "x".repeat(60_000);
const BOTH = { request_range: { key: utf8("big/"), range_end: utf8("big0") } };
const ONE = { request_range: { key: utf8("big/1") } };

const directory = mkdtempSync(join(tmpdir(), "cairn-applied-"));
const auditPath = join(directory, "audit.log");
const clients = {};
let member;
let proxy;
let proxyAddress;

beforeAll(async () => {
  const flags = ["--unsafe-no-fsync", "--max-response-bytes=100000", `--audit-log=${auditPath}`];
  member = await startMember({ kind: "cairn", flags, directory });
  proxyAddress = `127.0.0.1:${await freePort()}`;
  const proxyFlags = [`--endpoints=${member.endpoint}`, `--listen-addr=${proxyAddress}`];
  proxy = Bun.spawn({
    cmd: [
      ...serverCommand("cairn"),
      "grpc-proxy",
      "start",
      ...proxyFlags,
      "--max-recv-bytes=50000",
    ],
    env: { PATH: process.env.PATH },
    stdout: "ignore",
    stderr: "ignore",
  });
  const options = { timeout: WAIT_MS };
  clients.grpc = connect(member.url, options);
  clients.fetch = connectFetch(member.url, options);
  clients.proxy = connect(proxyAddress, options);
  for (const key of ["big/1", "big/2"]) await clients.grpc.put(key, VALUE);
  await clients.proxy.get("ready");
}, TEST_MS);

afterAll(async () => {
  await Promise.all(Object.values(clients).map((kv) => kv.close()));
  proxy?.kill("SIGKILL");
  await member?.remove();
});

const put = (key) => ({ request_put: { key: utf8(key) } });
const revisionOf = async (key) => (await clients.grpc.get(key)).revision;

/** Returns a transaction that creates the key if it is missing, and then reads too much. */
function claim(key, read, ...failure) {
  const compare = [{ key: utf8(key), target: 0, version: 0 }];
  return { compare, success: [put(key), read], failure: [...failure, read] };
}

test.each([
  ["grpc", "member", BOTH],
  ["fetch", "member", BOTH],
  ["proxy", "member", BOTH],
  ["proxy", "proxy", ONE],
])("a client over %s learns the outcome at the limit of the %s", async (name, limit, read) => {
  const key = `${name}-${limit}`;
  const run = (...failure) => clients[name].etcd.txn(claim(key, read, ...failure)).catch((e) => e);
  const winner = await run();
  expect(winner).toBeInstanceOf(AppliedError);
  const revision = await revisionOf(key);
  expect(winner).toMatchObject({ mayHaveHappened: true, succeeded: true, revision });
  expect(await run()).toMatchObject({ code: "LIMIT", mayHaveHappened: false });
  const loser = await run(put("lost"));
  expect(loser).toMatchObject({ code: "APPLIED", succeeded: false, revision: revision + 1 });
});

test("the proxy does not deny a delete whose effect it cannot see", async () => {
  await clients.grpc.put("doomed", "");
  const success = [{ request_delete_range: { key: "doomed" } }, ONE];
  const error = await clients.proxy.etcd.txn({ success }).catch((e) => e);
  expect(error).toMatchObject({ code: "FAILED", mayHaveHappened: true });
  expect(await clients.grpc.get("doomed")).toBeNull();
});

const { root } = protobuf.parse(`syntax = "proto3";
  message Status { int32 code = 1; string message = 2; repeated Detail details = 3; }
  message Detail { string type = 1; ErrorInfo value = 2; }
  message ErrorInfo { string reason = 1; string domain = 2; map<string, string> metadata = 3; }`);
const INFO_TYPE = "type.googleapis.com/google.rpc.ErrorInfo";

async function infoOf(key) {
  const metadata = { revision: String(await revisionOf(key)), succeeded: "true" };
  return { reason: "WRITE_APPLIED", domain: "cairn", metadata };
}

test.each(["member", "proxy"])("the %s sends trailers and status details", async (name) => {
  const address = name === "member" ? member.endpoint : proxyAddress;
  const client = new grpcJs.Client(address, grpcJs.credentials.createInsecure());
  const request = Buffer.from(encoded(encodeTxnRequest, claim(name, BOTH)));
  const same = (bytes) => bytes;
  const { code, details, metadata } = await new Promise((resolve) =>
    client.makeUnaryRequest("/etcdserverpb.KV/Txn", same, same, request, resolve),
  );
  client.close();
  const info = await infoOf(name);
  expect(code).toBe(grpcJs.status.DATA_LOSS);
  expect(metadata.getMap()).toMatchObject({
    "cairn-applied-revision": info.metadata.revision,
    "cairn-applied-succeeded": "true",
  });
  const status = root.lookupType("Status").decode(metadata.get("grpc-status-details-bin")[0]);
  expect(status.toJSON()).toEqual({
    code,
    message: details,
    details: [{ type: INFO_TYPE, value: info }],
  });
});

const post = (path, body) =>
  fetch(member.url + path, { method: "POST", body: JSON.stringify(body) });

test("the JSON gateway sends status details", async () => {
  const range = { key: btoa("big/"), range_end: btoa("big0") };
  const success = [{ request_put: { key: btoa("gateway") } }, { request_range: range }];
  const response = await post("/v3/kv/txn", { success });
  expect([response.status, (await response.json()).details]).toEqual([
    500,
    [{ "@type": INFO_TYPE, ...(await infoOf("gateway")) }],
  ]);
});

test("the HTTP API and the audit log have the revision and the branch", async () => {
  const steps = [
    { put: "http", value: "" },
    { get: "big/", prefix: true },
  ];
  const response = await post("/txn", { if: [{ key: "big/1", exists: false }], else: steps });
  const outcome = { revision: await revisionOf("http"), succeeded: false };
  expect([response.status, await response.json()]).toMatchObject([
    500,
    { applied: true, ...outcome },
  ]);
  const lineOf = () => /^.*"http".*\n/m.exec(readFileSync(auditPath, "utf8"))?.[0];
  await until(() => lineOf() !== undefined);
  expect(JSON.parse(lineOf())).toMatchObject({ result: "Applied", ...outcome });
});

long.test("cairn ctl reports a put whose previous value exceeds its own limit", async () => {
  await clients.grpc.put("ctl", VALUE);
  const flags = [
    `--endpoints=${member.endpoint}`,
    `--command-timeout=${WAIT_MS}ms`,
    `--dial-timeout=${WAIT_MS}ms`,
  ];
  const words = ["put", "ctl", "new", "--prev-kv", "--max-recv-bytes=1000", "-w", "json"];
  const ended = await runProgram({
    cmd: [...cairnCommand("ctl"), ...flags, ...words],
    limitMs: WAIT_MS,
  });
  const revision = await revisionOf("ctl");
  expect([ended.code, JSON.parse(ended.stdout)]).toEqual([1, { applied: true, revision }]);
  expect(ended.stderr).toContain(`was applied at revision ${revision}`);
});

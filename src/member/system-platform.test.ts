import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { BUCKET_RECOVERED, RETRYING_REQUEST } from "../base/embedding-messages.ts";
import { silentLogger } from "../io/index.ts";
import { recordRestoredRevision } from "../storage/start/restored-revision.ts";
import * as archives from "./archive/open-archive.ts";
import * as debugVars from "./monitoring/debug-vars.ts";
import * as ownAnswers from "./overview/own-answer.ts";
import { SelfTest } from "./overview/self-test.ts";
import * as manualPeers from "./recovery/manual-peers.ts";
import { makeConfig, noGivenFlags } from "./settings/index.ts";
import { startMember } from "./system-platform.ts";

let directory;
let running;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "cairn-platform-"));
  const given = noGivenFlags();
  given.values.set("data-dir", directory);
  given.values.set("peer-auto-tls", "true");
  given.values.set("listen-peer-urls", "https://127.0.0.1:0");
  given.values.set("listen-client-urls", "http://127.0.0.1:0");
  given.values.set("advertise-client-urls", "http://127.0.0.1:0");
  running = await startMember(makeConfig(given).config, {
    log: { ...silentLogger, named: () => silentLogger, recentErrors: () => [] },
    commandLine: [],
    traceAttributes: "",
    opened() {},
    fail: expect.unreachable,
  });
});

afterAll(async () => {
  await running?.stop();
  rmSync(directory, { recursive: true });
});

const get = (path) => fetch(`http://127.0.0.1:${running.listeners.client[0].address.port}${path}`);

test("the certificate of --peer-auto-tls has an expiry, which doctor is told to ignore", async () => {
  const metrics = await (await get("/metrics")).text();
  expect(metrics).toContain('cairn_tls_expiration_timestamp_seconds{side="peer"');
  const { reports } = await (await get("/debug/vars?reports=own")).json();
  expect(Object.values(reports)).toMatchObject([{ hasPeerAutoTls: true }]);
});

test("the report for doctor tests the witness while it waits for the check of the archive", async () => {
  const [tested, checked] = [Promise.withResolvers(), Promise.withResolvers()];
  using _test = spyOn(SelfTest.prototype, "run").mockImplementation(async () => tested.resolve());
  using _check = spyOn(debugVars, "debugVariables").mockReturnValue(checked.promise);
  using answer = spyOn(ownAnswers, "ownAnswer");
  const response = get("/debug/vars?check-archive&reports=own");
  await tested.promise;
  await setImmediate();
  expect(answer).not.toHaveBeenCalled();
  checked.resolve({});
  expect(Object.keys((await (await response).json()).reports)).toHaveLength(1);
});

test("a restored member asks an unknown peer for a quorum of its own cluster", () => {
  const { member } = running;
  using probe = spyOn(manualPeers, "probeQuorum").mockResolvedValue(false);
  recordRestoredRevision(member.options.disk, member.options.walDirectory, 0);
  member.onUnknownPeer({ id: 5n, peerUrls: ["http://m1.test:2380"] }, 0);
  expect(probe.mock.calls[0][2]?.clusterId).toBe(member.clusterId);
});

test("a joining member, which lacks the access rules, treats nobody as root", async () => {
  const { edge, state, memberId } = running.member;
  const isRoot = async () => (await (await get("/status")).json()).isRoot;
  const waiting = { ...edge.condition(), isReady: false };
  using _condition = spyOn(edge, "condition").mockReturnValue(waiting);
  expect(await isRoot()).toBe(true);
  const joining = { ...state.membership.member(memberId), clientUrls: [] };
  using _member = spyOn(state.membership, "member").mockReturnValue(joining);
  expect(await isRoot()).toBe(false);
});

test("a member of open tells its program when an outage of the bucket begins and ends", async () => {
  using openArchive = spyOn(archives, "openArchiveAt").mockResolvedValue("no bucket");
  const given = noGivenFlags();
  given.values.set("in-memory", "true");
  given.values.set("archive", "s3://bucket/store");
  given.values.set("listen-peer-urls", "");
  given.values.set("listen-client-urls", "http://127.0.0.1:0");
  given.values.set("advertise-client-urls", "http://127.0.0.1:0");
  const lines = [];
  const log = { ...silentLogger, info: (line) => lines.push(line), named: () => log };
  const host = { log, embedding: "opened", firstCall: async () => {}, fail: expect.unreachable };
  await expect(startMember(makeConfig(given).config, host)).rejects.toThrow("no bucket");
  const { onOutage } = openArchive.mock.calls[0][3];
  onOutage(true);
  onOutage(false);
  expect(lines.slice(-2)).toEqual([RETRYING_REQUEST, BUCKET_RECOVERED]);
});

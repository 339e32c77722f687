// A benchmark must spare the data of a store, and must not report a run that has failed as a result.
import { expect, spyOn, test } from "bun:test";
import { tmpdir } from "node:os";
import { WAIT_MS } from "../../../test/support/limits.ts";
import { errAuthFailed, errCompacted, errPermissionDenied } from "../../api/index.ts";
import { BunClock, BunDisk } from "../../io/bun/index.ts";
import { runCommand } from "../args/index.ts";
import { startLocalMember } from "../testing/local-member.ts";
import { runLine } from "../testing/run-line.ts";
import { startScriptedMember } from "../testing/scripted-member.ts";
import { DiskJobs } from "./disk/disk-jobs.ts";
import { benchProgram } from "./index.ts";
import { Benchmark } from "./kubernetes/benchmark.ts";
import { RevisionReads } from "./kubernetes/revision-reads.ts";
import { Store } from "./kubernetes/store.ts";
import { Watchers } from "./kubernetes/watchers.ts";
import { WatchRun } from "./load/watch-run.ts";
import { LatencyRecorder } from "./report/latency-recorder.ts";

async function bench(line, endpoints, onInterrupt = () => () => {}) {
  const ports = { clock: new BunClock(), disk: new BunDisk(), onInterrupt, style: "ascii" };
  const flags = endpoints ? [`--endpoints=${endpoints}`, `--dial-timeout=${WAIT_MS}ms`] : [];
  const start = ([name, ...args], io) =>
    runCommand(benchProgram, [name, ...flags, ...args], { io, ...ports }, io);
  const { code, stdout, stderr } = await runLine(start, line, { name: "cairn-linux-amd64" });
  return { stdout, outcome: `exit ${code}: ${stderr}` };
}

async function benchScripted(line, ...scripts) {
  using stack = new DisposableStack();
  const members = await Promise.all(scripts.map(startScriptedMember));
  for (const member of members) stack.use(member);
  const result = await bench(line, members.map(({ endpoint }) => endpoint).join());
  return { ...result, calls: members[0].calls, requests: members[0].requests };
}

function interrupt(stop) {
  stop();
  return () => {};
}

const WATCH = "watch-latency --streams=1 --watchers-per-stream=1 --put-total=1";
const KUBERNETES = "kubernetes --nodes=1 --pods-per-node=1 --duration=100ms";

test.each([
  ["put x", "takes no arguments"],
  ["watch-latency x", "takes no arguments"],
  ["kubernetes x", "takes no arguments"],
  ["put --dial-timeout=-1s", "must not be negative"],
  ["put --duration=-1s", "must not be negative"],
  ["put --user=ann", "name:password"],
  ["put --user=:secret", "name:password"],
  ["put --clients=2 --conns=3", "must not exceed --clients"],
  ["put --rate=10000001", "must be between"],
  ["txn --txn-ops=3 --key-space-size=2", "must not exceed --key-space-size"],
  ["range --consistency=x", "must be l or s"],
  ["range a b c", "at most two arguments"],
  ["range ''", "the key is empty"],
  ["kubernetes --nodes=1 --start-nodes=1", "cannot be combined"],
  ["kubernetes --duration=99ms", "must be between"],
  ["kubernetes --duration=24h1s", "must be between"],
])("%s is rejected before a request is sent", async (line, message) => {
  const { outcome, calls } = await benchScripted(line, {});
  expect([outcome, calls]).toEqual([expect.stringContaining(message), []]);
});

test.each([
  ["put --dial-timeout=0s --rate=10000000 --clients=2 --conns=2", "Put", {}],
  ["txn --txn-ops=2 --key-space-size=2", "Txn", { success: [{}, {}] }],
  ["range", "Range", { serializable: false }],
  ["range a b --consistency=s", "Range", { key: "a", range_end: "b", serializable: true }],
])("%s fails if no request succeeds", async (line, method, request) => {
  const good = await benchScripted(`${line} --total=1`, { [method]: {} });
  expect([good.outcome, good.requests]).toMatchObject(["exit 0: ", [request]]);
  const bad = await benchScripted(`${line} --total=1`, {});
  expect(bad.outcome).toBe("exit 1: Error: no request succeeded\n");
  expect(bad.stdout).toContain("unscripted");
});

test("the load has the token of the user, and does not start without it", async () => {
  const Put = (_, call) => (call.headers.token === "t" ? {} : errPermissionDenied);
  const line = "put --total=1 --user=a:b";
  const good = await benchScripted(line, { Authenticate: { token: "t" }, Put });
  expect([good.outcome, good.requests[0]]).toEqual(["exit 0: ", { name: "a", password: "b" }]);
  const { outcome, calls } = await benchScripted(line, { Authenticate: errAuthFailed });
  expect([outcome, calls]).toEqual([expect.stringContaining("Error: authent"), ["Authenticate"]]);
});

test("watch-latency succeeds only if the watchers got the events", async () => {
  let stream;
  const Watch = (_, call) => {
    stream = call;
    call.send({ created: true });
  };
  const after = (response) => (put) => {
    stream.send(response ?? { events: [{ kv: { value: Buffer.from(put.value) } }] });
    return {};
  };
  const canceled = { canceled: true, cancel_reason: "compacted" };
  for (const [script, text] of [
    [{ Watch, Put: after() }, "exit 0: "],
    [{ Watch }, "exit 1: Error: no events were received"],
    [{ Watch, Put: after(canceled) }, "exit 1: Error: a watcher was cancelled"],
    [{ Watch: { created: true, ...canceled } }, "exit 1: Error: a watcher was cancelled"],
    [{}, "exit 1: Error: a watch stream ended: unscripted"],
  ]) {
    expect((await benchScripted(WATCH, script)).outcome).toStartWith(text);
  }
  const { run } = WatchRun.prototype;
  using _ = spyOn(WatchRun.prototype, "run").mockImplementation(async function () {
    return { ...(await run.call(this)), missing: 1 };
  });
  const { outcome } = await benchScripted(WATCH, { Watch, Put: after() });
  expect(outcome).toBe("exit 1: Error: 1 events were never received\n");
});

const EMPTY_STORE = {
  Status: { header: { cluster_id: 1n } },
  Range: {},
  RangeStream: {},
  Txn: { succeeded: true },
  Put: {},
  DeleteRange: {},
  Compact: {},
};

test.each([
  ["cannot get the status", { Status: errPermissionDenied }],
  ["of the database quota", { Status: { dbSizeQuota: 1000 } }],
  ["different clusters", {}, { Status: { header: { cluster_id: 2n } } }],
  ["has keys outside", { Range: [{ count: 1 }, {}] }],
  ["has keys outside", { Range: [{}, { count: 1 }] }],
  ["already has keys under", { Txn: {} }],
])("kubernetes changes nothing if it fails with %j", async (message, script, ...others) => {
  const { outcome, calls } = await benchScripted(
    KUBERNETES,
    { ...EMPTY_STORE, ...script },
    ...others,
  );
  expect(outcome).toContain(message);
  expect(calls.filter((name) => /Put|Delete|Compact/.test(name))).toEqual([]);
});

test.each([
  ["", { Range: [{}, {}, { count: 1 }] }, "has keys outside", false],
  [" --allow-other-keys", { Range: { count: 1 } }, "stream ended", true],
  ["", { Compact: errCompacted }, "stream ended", true],
  ["", { Compact: errPermissionDenied }, "Error: etcdserver: permission denied\n", true],
  ["", { Compact: [{}, errPermissionDenied] }, "cannot compact the deleted keys", true],
  ["", { RangeStream: errPermissionDenied }, "Error: etcdserver: permission denied\n", true],
  ["", { Txn: [{ succeeded: true }, {}] }, "cannot create the objects of 1 nodes: conflict", true],
  ["", { Txn: [{ succeeded: true }, errPermissionDenied] }, "1 nodes: etcdserver: perm", true],
])("kubernetes%s deletes its keys after a failure (%#)", async (flag, script, text, compacts) => {
  const { outcome, calls } = await benchScripted(KUBERNETES + flag, { ...EMPTY_STORE, ...script });
  expect([outcome.slice(0, 6), outcome]).toEqual(["exit 1", expect.stringContaining(text)]);
  expect(outcome.split("permission denied").length).toBeLessThanOrEqual(2);
  expect([calls.includes("DeleteRange"), calls.includes("Compact")]).toEqual([true, compacts]);
});

test("kubernetes succeeds on a real member, unless it is interrupted or loses an event", async () => {
  await using member = await startLocalMember();
  const line = `${KUBERNETES} --pod-lifetime=24h --compact-interval=100ms --json`;
  using run = spyOn(Benchmark.prototype, "run");
  const { outcome, stdout } = await bench(line, member.endpoint);
  expect([outcome, JSON.parse(stdout).runs]).toMatchObject([
    "exit 0: ",
    [{ error_count: 0, compactions: 1 }],
  ]);
  const result = await run.mock.results[0].value;
  const failed = { ...result.runs[0], writes: new LatencyRecorder() };
  run.mockResolvedValueOnce({ ...result, runs: [failed] });
  expect((await bench(line, member.endpoint)).outcome).toBe("exit 1: Error: no write succeeded\n");
  expect((await bench(line, member.endpoint, interrupt)).outcome).toStartWith("exit 130");
  const { mark } = Store.prototype;
  using marks = spyOn(Store.prototype, "mark").mockImplementation(function (revision) {
    return revision === 0 ? mark.call(this, 0) : Promise.reject(errPermissionDenied);
  });
  const { errors } = JSON.parse((await bench(line, member.endpoint)).stdout).runs[0];
  expect(errors).toEqual({ [`compaction: ${errPermissionDenied.message}`]: 1 });
  marks.mockRestore();
  const { haveReached } = Watchers.prototype;
  using waits = spyOn(Watchers.prototype, "haveReached").mockImplementation(function (written) {
    this.fail("a watch has failed");
    return haveReached.call(this, written);
  });
  expect((await bench(line, member.endpoint)).stdout).toContain("a watch has failed");
  waits.mockRestore();
  using _ = spyOn(Watchers.prototype, "verify").mockReturnValue({ lost: 1, unexpected: 0 });
  expect((await bench(line, member.endpoint)).outcome).toMatch(/^exit 1: .* lost 1 events/);
});

test("kubernetes requests progress for a read, and reports the reads that fail", async () => {
  await using member = await startLocalMember();
  const line = `${KUBERNETES} --pod-lifetime=24h --json`;
  const run = async () => JSON.parse((await bench(line, member.endpoint)).stdout).runs[0];
  // No pod changes, so only a progress notification tells the watches of the second revision.
  const { mark } = Store.prototype;
  using _ = spyOn(Store.prototype, "mark").mockImplementation(async function () {
    const first = await mark.call(this, 0);
    await mark.call(this, 0);
    return first;
  });
  // The watches stay behind until the load has ended, so the run must wait for its last read.
  using ends = spyOn(Watchers.prototype, "haveReached");
  const { requestPodProgress } = Watchers.prototype;
  using requests = spyOn(Watchers.prototype, "requestPodProgress");
  requests.mockImplementation(function (server) {
    return ends.mock.contexts.includes(this) && requestPodProgress.call(this, server);
  });
  const { reads, errors } = await run();
  expect([reads.latency.count, errors]).toEqual([1, {}]);
  expect(reads.progress_requests).toBeGreaterThan(0);
  requests.mockImplementation(function () {
    this.fail("a watch has failed");
  });
  expect(Object.keys((await run()).errors).join()).toContain("never reached its revision");
  requests.mockRestore();
  using _answers = spyOn(RevisionReads.prototype, "onResponse").mockReturnValue("wrong");
  expect((await run()).errors).toEqual({ "read: wrong": 1 });
});

test("disk needs a directory with enough space", async () => {
  expect((await bench(`disk ${import.meta.path}`)).outcome).toContain("is not a directory");
  using _ = spyOn(BunDisk.prototype, "freeBytes").mockReturnValue(100_000);
  const { outcome } = await bench(`disk ${tmpdir()} --size=64K --seconds=0.01`);
  expect(outcome).toContain("more than half of the free space");
});

test("a disk test that was interrupted has no result", async () => {
  using _ = spyOn(DiskJobs.prototype, "start").mockResolvedValue();
  const { outcome, stdout } = await bench(`disk ${tmpdir()} --size=64K`, undefined, interrupt);
  expect([outcome, stdout]).toEqual([expect.stringMatching(/^exit 130/), ""]);
});

/**
 * The parts of `bench:open` that use a shared store as a platform for functions does. Calls arrive at random, each one
 * gets the instance that was used last, and instances are frozen between their calls.
 */
import { execFileSync } from "node:child_process";
import { copyFileSync, readFileSync } from "node:fs";
import { SeededRandom } from "../../src/io/testing/seeded-random.ts";
import { testSeed } from "../../src/io/testing/test-seed.ts";
import { SharedSite } from "../e2e/client/shared-site.ts";
import { DrivenProgram } from "../support/driven-program.ts";
import { repositoryDirectory } from "../support/reference.ts";
import { report } from "./open-bucket.ts";

const INSTANCE_COUNT = 24;
const START_SIZES = [0, 10_000, 80_000, 250_000, 1_000_000];
const START_OPTIONS = { history: "1h", timeout: "10m" };
const START_RUNS = 3;
const LOG_CALLS = 2000;
const KV = '(globalThis.kv ??= await open(process.env.STORE, { shared: true, timeout: "25s" }))';
/** Each workload has its calls per second, and the code of a call. */
const WORKLOADS = {
  webhook: [3, (id) => `handler({ body: '{ "id": "${id}", "amount": 1 }' })`],
  put: [5, (id) => `${KV}.put("${id}", "value")`],
  lock: [1, (id) => `(await ${KV}.lock("${id}")).release()`],
};

/** Returns the IDs of a program's process and of its member. */
async function processesOf(program) {
  const pid = await program.run("process.pid");
  return [pid, Number(execFileSync("pgrep", ["-P", String(pid)], { encoding: "utf8" }))];
}

function startInstance(project, site) {
  return new DrivenProgram(project, { ...site.bucket.environment, STORE: site.location });
}

export async function measureArrivals(project, seconds, only) {
  copyFileSync(`${repositoryDirectory}/examples/webhook.mjs`, `${project}/webhook.mjs`);
  for (const name of only === undefined ? Object.keys(WORKLOADS) : [only])
    await measureWorkload(project, name, seconds);
}

async function measureWorkload(project, name, seconds) {
  const [rate, codeOf] = WORKLOADS[name];
  await using site = new SharedSite(project);
  using running = new DisposableStack();
  const [idle, calls, times, errors, requests] = [[], [], [], [], {}];
  const invoke = async () => {
    const startMs = performance.now();
    const instance = idle.pop();
    if (instance === undefined) return errors.push("no instance was free");
    for (const pid of instance.pids) process.kill(pid, "SIGCONT");
    const { error } = await instance.program.attempt(`void (await ${codeOf(crypto.randomUUID())})`);
    if (error === undefined) times.push(performance.now() - startMs);
    else errors.push(error);
    if (instance.pids.length === 0) instance.pids = await processesOf(instance.program);
    for (const pid of instance.pids) process.kill(pid, "SIGSTOP");
    idle.push(instance);
  };
  // A platform gives each instance its own CPU time, whereas here a start would slow down all others.
  while (idle.length < INSTANCE_COUNT) {
    const program = running.use(startInstance(project, site));
    await program.run(`{ Object.assign(globalThis, await import("${project}/webhook.mjs")); }`);
    idle.push({ program, pids: [] });
    await invoke();
  }
  times.length = 0;
  site.bucket.onRequest = (kind) => {
    requests[kind] = (requests[kind] ?? 0) + 1;
    return Bun.sleep(kind === "PUT" ? 60 : 25);
  };
  const random = new SeededRandom(testSeed);
  const nextGapMs = () => (-Math.log(1 - random.next()) * 1000) / rate;
  const startMs = performance.now();
  for (let atMs = 0; atMs < seconds * 1000; atMs += nextGapMs()) {
    await Bun.sleep(Math.max(0, startMs + atMs - performance.now()));
    calls.push(invoke());
  }
  await Promise.all(calls);
  const elapsedMs = performance.now() - startMs;
  report(name, { times, errors, requests, elapsedMs });
  if (name !== "webhook") return;
  const total = Number(await site.ctl("get", "total", "--print-value-only"));
  console.log(`  the total is ${total}, and should be ${times.length + INSTANCE_COUNT}`);
  if (total !== times.length + INSTANCE_COUNT) process.exitCode = 1;
}

/**
 * Measures the first call of the example in a new function of 1,024 MB, while its records fill a store. The latest
 * records come from single calls, so that the start has an ordinary log to apply. It needs Linux.
 */
export async function measureStarts(project) {
  await using site = new SharedSite(project);
  const writer = await site.start(START_OPTIONS);
  await writer.run('kv.get("total")');
  await writer.run(
    'void (await kv.etcd.settingSet({ name: "quota-backend-bytes", value: "512MiB" }))',
  );
  for (const records of START_SIZES) {
    if (records > 0) {
      await writer.run(`(${importRecords})(kv, ${records - LOG_CALLS})`);
      await writer.run("void (await kv.etcd.defragment())");
      await writer.run(`(${handleRecords})(kv, ${LOG_CALLS})`);
    }
    const starts = [];
    while (starts.length < START_RUNS) starts.push(await measureStart(site));
    const median = (name) =>
      starts.map((start) => start[name]).sort((one, other) => one - other)[START_RUNS >> 1];
    const usage = `${median("cpuMs")} ms of CPU time, ${median("peakMib")} MiB at the peak`;
    const databaseBytes = await writer.run("(await kv.etcd.status()).dbSizeInUse");
    console.log(`${records} records in ${Math.ceil(databaseBytes / 2 ** 20)} MiB: ${usage}`);
  }
}

async function importRecords(kv, total) {
  const record = () => [["seen", crypto.randomUUID().slice(0, 28)], "", { ttl: "4h" }];
  for (let left = total - (await kv.count("seen/")); left > 0; left -= 5000)
    await kv.putMany(Array.from({ length: Math.min(left, 5000) }, record));
}

/** Runs the transaction of `examples/webhook.mjs`, whose own timeout is too short for a large store on busy cores. */
async function handleRecords(kv, count) {
  for (let at = 0; at < count; at++) {
    await kv.transaction(async (t) => {
      const key = ["seen", crypto.randomUUID().slice(0, 28)];
      const [, total] = await Promise.all([t.get(key), t.get("total")]);
      t.put(key, "", { ttl: "4h" });
      t.put("total", { json: (total?.json() ?? 0) + 1 });
    });
  }
}

async function measureStart(site) {
  using program = await site.start(START_OPTIONS, { AWS_LAMBDA_FUNCTION_MEMORY_SIZE: "1024" });
  await program.run(`(${handleRecords})(kv, 1)`);
  const pids = await processesOf(program);
  const sum = (file, pattern) =>
    pids
      .flatMap((pid) => pattern.exec(readFileSync(`/proc/${pid}/${file}`, "utf8")).slice(1))
      .reduce((total, each) => total + Number(each), 0);
  // The kernel can drop the pages of files.
  const peakKib = sum("status", /VmHWM:\s+(\d+)/) - sum("status", /RssFile:\s+(\d+)/);
  const cpuMs = 10 * sum("stat", /\) (?:\S+ ){11}(\d+) (\d+)/);
  return { cpuMs, peakMib: Math.round(peakKib / 1024) };
}

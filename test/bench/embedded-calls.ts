// Measures the CPU time of a call to a store from `open`, beside SQLite and Redis. It needs Linux, the compiled
// executable and redis-server:
//   bun test/bench/embedded-calls.ts
import { Database } from "bun:sqlite";
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "../support/until.ts";
import { createProject, membersOf } from "../support/user-project.ts";
import { figure } from "./compare/report.ts";
import { medians } from "./compare/run.ts";

const KEYS = 100;
const FIRST_PUTS = 2000;
const WARM_UP_CALLS = 30_000;
const ROUNDS = 5;
const CALLS_PER_ROUND = { put: 5000, get: 50_000 };
/** cairn commits its database up to a second after a write, and that work must count. */
const SETTLE_MS = 1200;
const MICROSECONDS_PER_TICK = 10_000;
const VALUES = Array.from({ length: KEYS + 1 }, () => randomBytes(500).toString("hex"));

async function openCairn(project) {
  const { open } = await import(Bun.resolveSync("cairn-kv", project));
  const directory = join(project, "cairn");
  const kv = await open(directory);
  return {
    name: "cairn",
    servers: membersOf(directory),
    put: (key, value) => kv.put(key, value),
    get: async (key) => (await kv.get(key)).text(),
    close: () => kv.close(),
  };
}

function openSqlite(project) {
  const db = new Database(join(project, "sqlite"));
  db.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL");
  db.exec("CREATE TABLE kv (key TEXT PRIMARY KEY, value TEXT)");
  const put = db.query("INSERT INTO kv VALUES (?1, ?2) ON CONFLICT DO UPDATE SET value = ?2");
  const get = db.query("SELECT value FROM kv WHERE key = ?");
  return {
    name: `SQLite ${db.query("SELECT sqlite_version()").values()[0]}`,
    servers: [],
    put: (key, value) => put.run(key, value),
    get: (key) => get.get(key).value,
    close: () => db.close(),
  };
}

async function openRedis(project) {
  const socket = join(project, "redis.sock");
  const flags = ["--port", "0", "--unixsocket", socket, "--dir", project, "--save", ""];
  const durable = ["--appendonly", "yes", "--appendfsync", "always"];
  const server = Bun.spawn(["redis-server", ...flags, ...durable], { stdout: "ignore" });
  process.on("exit", () => server.kill());
  await until(() => existsSync(socket));
  const client = new Bun.RedisClient(`redis+unix://${socket}`);
  const [, version] = /redis_version:(\S+)/.exec(await client.send("INFO", ["server"]));
  return {
    name: `Redis ${version}`,
    servers: [server.pid],
    put: (key, value) => client.set(key, value),
    get: (key) => client.get(key),
    close() {
      client.close();
      server.kill();
      return server.exited;
    },
  };
}

/** Returns the CPU time of this program and of the store's server, including their threads and finished children. */
function cpuMicroseconds({ servers }) {
  const { user, system } = process.cpuUsage();
  const ticks = servers.flatMap((pid) =>
    readFileSync(`/proc/${pid}/stat`, "latin1").split(") ")[1].split(" ").slice(11, 15),
  );
  return user + system + ticks.reduce((sum, each) => sum + Number(each), 0) * MICROSECONDS_PER_TICK;
}

/** Makes one call after the other, and returns the mean CPU time and duration of a call in microseconds. */
async function measure(store, call, count) {
  const [startCpu, startMs] = [cpuMicroseconds(store), performance.now()];
  for (let at = 0; at < count; at++) {
    const key = `sessions/${at % KEYS}`;
    if (call === "put") await store.put(key, VALUES[at % VALUES.length]);
    else assert.equal((await store.get(key)).length, VALUES[0].length);
  }
  const duration = ((performance.now() - startMs) * 1000) / count;
  if (call === "put") await Bun.sleep(SETTLE_MS);
  return { cpu: (cpuMicroseconds(store) - startCpu) / count, duration };
}

async function printRow(stores, name, call, count, rounds) {
  const results = stores.map(() => []);
  for (let round = 0; round < rounds; round++) {
    for (const [at, store] of stores.entries()) results[at].push(await measure(store, call, count));
  }
  const shown = (value) => figure(value, value < 10 ? 1 : 0);
  const cells = results
    .map(medians)
    .map(({ cpu, duration }) => `${shown(cpu)} (${shown(duration)})`);
  console.log(`| ${name} | ${cells.join(" | ")} |`);
}

const project = await createProject();
const stores = [];
try {
  for (const open of [openCairn, openSqlite, openRedis]) stores.push(await open(project));
  assert.equal(stores[0].servers.length, 1);
  console.log("CPU time of a call in µs, and its duration in parentheses:");
  console.log(`| call | ${stores.map(({ name }) => name).join(" | ")} |\n|---|--:|--:|--:|`);
  await printRow(stores, `put, the first ${figure(FIRST_PUTS, 0)}`, "put", FIRST_PUTS, 1);
  for (const [call, count] of Object.entries(CALLS_PER_ROUND)) {
    for (const store of stores) await measure(store, call, WARM_UP_CALLS);
    await printRow(stores, `${call}, warm`, call, count, ROUNDS);
  }
} finally {
  for (const store of stores) await store.close();
  rmSync(project, { recursive: true });
}

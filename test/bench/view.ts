// Measures the CPU time and the heap of a view, beside SQLite in memory:
//   bun test/bench/view.ts
import { heapStats } from "bun:jsc";
import { Database } from "bun:sqlite";
import assert from "node:assert/strict";
import { z } from "zod";
import { open } from "../../src/client/embed/main.ts";
import { figure } from "./compare/report.ts";
import { medians } from "./compare/run.ts";

const SIZES = [10_000, 100_000];
const ROUNDS = 3;
const PASSES = 3;
const READS = 200_000;
const HOT_KEYS = 100;
const Flag = z.object({ enabled: z.boolean(), share: z.number() });

/** Counts only the program's thread, and not that of the member. */
async function cpuMs(work) {
  const start = process.threadCpuUsage();
  await work();
  const { user, system } = process.threadCpuUsage(start);
  return (user + system) / 1000;
}

async function heapMiB() {
  // The stack must no longer refer to an earlier view.
  await Bun.sleep(10);
  Bun.gc(true);
  return heapStats().heapSize / 2 ** 20;
}

/** Returns the nanoseconds of one read, in the fastest of several passes over the keys. */
async function readNs(keys, read) {
  const pass = () => {
    let found = 0;
    for (let at = 0; at < READS; at++) if (read(keys[at % keys.length])) found++;
    assert.equal(found, READS);
  };
  const times = [];
  for (let count = 0; count < PASSES; count++) times.push(await cpuMs(pass));
  return (Math.min(...times) * 1e6) / READS;
}

async function measure(kv, prefix, keys, select) {
  let view;
  const before = await heapMiB();
  const listMs = await cpuMs(async () => {
    view = await kv.view(prefix, { schema: Flag, maxAge: "1h" });
  });
  const heap = (await heapMiB()) - before;
  const map = view.snapshot();
  const hot = keys.filter((_, at) => at % (keys.length / HOT_KEYS) === 0);
  const [get, query] = [(key) => view.get(key), (key) => select.get(key)];
  const row = {
    [`\`view.get\` of ${HOT_KEYS} keys in turn, ns`]: await readNs(hot, get),
    "the same from bun:sqlite, ns": await readNs(hot, query),
    "`view.get` of all keys in turn, ns": await readNs(keys, get),
    "all keys from bun:sqlite, ns": await readNs(keys, query),
    "all keys from a plain `Map`, ns": await readNs(keys, (key) => map.get(key)),
    "the first list, ms": listMs,
    "heap, MiB": heap,
  };
  await view.close();
  return row;
}

await using kv = await open(":memory:", { timeout: "5m" });
const columns = [];
for (const size of SIZES) {
  const keys = Array.from({ length: size }, (_, at) => `flag-${at}`);
  const entries = keys.map((key, share) => [key, JSON.stringify({ enabled: true, share })]);
  await kv.namespace([size]).putMany(entries);
  using db = new Database(":memory:");
  db.exec("CREATE TABLE kv (key TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID");
  for (const entry of entries) db.query("INSERT INTO kv VALUES (?, ?)").run(...entry);
  const select = db.query("SELECT value FROM kv WHERE key = ?");
  const rounds = [];
  for (let round = 0; round < ROUNDS; round++) rounds.push(await measure(kv, [size], keys, select));
  columns.push(medians(rounds));
}
console.log(`| | ${SIZES.map((size) => `${figure(size, 0)} keys`).join(" | ")} |\n|---|--:|--:|`);
for (const name of Object.keys(columns[0])) {
  const cells = columns.map((column) => figure(column[name], column[name] < 10 ? 1 : 0));
  console.log(`| ${name} | ${cells.join(" | ")} |`);
}

// Overwrites many times the quota at full speed with --compact-when-full, beside a watcher that does not read. No write
// may fail, unless its member is killed, and every value is read back. Then fills the store with live data, and measures
// how soon writes resume after a deletion.
// This runs on three members whose leader is killed repeatedly, and then on an embedded member in memory.
//
//   npm run build && bun test/soak/full-store.ts [--quota-mib 64] [--times 20] [--value-bytes 16000] [--kills 4]

import assert from "node:assert/strict";
import { createConnection } from "node:net";
import { parseArgs } from "node:util";
import { startMember } from "../../src/client/embed/index.ts";
import { connect } from "../../src/client/public/index.ts";
import { cairnCommand } from "../support/cairn-command.ts";
import { ClusterProcesses } from "../support/cluster/cluster-processes.ts";
import { WAIT_MS } from "../support/limits.ts";

const WRITERS = 48;
const KEYS_PER_WRITER = 2;
const NO_SPACE = /database space exceeded/;

/** Returns a value that no other number has. Every fourth is small. */
function newValue(number, valueBytes) {
  return Buffer.alloc(number % 4 === 0 ? 100 : valueBytes, `${number};`).toString();
}

/** Opens a watch without reading it. `awaitCancellation` reads it until a compaction cancels it. */
function stalledWatch(url) {
  const body = JSON.stringify({ create_request: { key: btoa("hot/"), range_end: btoa("hot0") } });
  const socket = createConnection(Number(new URL(url).port), "127.0.0.1").pause();
  const head = `POST /v3/watch HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: ${body.length}`;
  socket.write(`${head}\r\n\r\n${body}`);
  socket.on("error", () => {}).unref();
  const awaitCancellation = async () => {
    socket.setTimeout(WAIT_MS, () => socket.end());
    let tail = "";
    for await (const chunk of socket) {
      tail = tail.slice(-100) + chunk;
      if (tail.includes('"compact_revision"')) return;
    }
    throw new Error("a slow watcher was not canceled");
  };
  return { awaitCancellation, close: () => socket.destroy() };
}

const inParallel = (clients, work) =>
  Promise.all(Array.from({ length: WRITERS }, (_, i) => work(clients[i % clients.length], i)));

/** Only the kill of its member may fail a request. With `mayTimeOut`, a slow machine may, too. */
function assertInterrupted(error, killLeader, mayTimeOut) {
  if (mayTimeOut && /request timed out/.test(error.message)) return;
  if (!killLeader || error.code !== "UNAVAILABLE" || /etcdserver/.test(error.message)) throw error;
}

async function readBack(clients, stored) {
  for (const kv of clients) {
    for (const [key, value] of stored)
      assert((await kv.get(key))?.value === value, `${key} differs`);
  }
}

async function overwrite({ clients, urls, killLeader }, options) {
  const { quotaBytes, times, valueBytes, kills, mayTimeOut } = options;
  const writes = Math.ceil((quotaBytes * times) / (0.75 * valueBytes));
  const watches = urls.map(stalledWatch);
  const stored = new Map();
  const startMs = performance.now();
  let sent = 0;
  let interrupted = 0;
  let slowestMs = 0;
  let faults = Promise.resolve();
  await inParallel(clients, async (kv, writer) => {
    // A write without a response may still be applied, so its key is not used again.
    let generation = 0;
    while (sent < writes + interrupted) {
      if (++sent % Math.ceil(writes / (kills + 0.9)) === 0 && killLeader) {
        faults = faults.then(killLeader).then((at) => {
          watches[at] = stalledWatch(urls[at]);
        });
      }
      const key = `hot/${writer}/${generation}/${sent % KEYS_PER_WRITER}`;
      const value = newValue(sent, valueBytes);
      const sentMs = performance.now();
      try {
        stored.delete(key);
        await kv.put(key, value);
        slowestMs = Math.max(slowestMs, performance.now() - sentMs);
        stored.set(key, value);
        await readBack([kv], [[key, value]]);
      } catch (error) {
        assertInterrupted(error, killLeader, mayTimeOut);
        interrupted++;
        if (!stored.has(key)) generation++;
      }
    }
  });
  const seconds = Math.round((performance.now() - startMs) / 1000);
  await faults;
  await readBack(clients, stored);
  // The watch of a restarted member may be too young.
  await Promise.any(watches.map((watch) => watch.awaitCancellation()));
  for (const watch of watches) watch.close();
  return `${writes} overwrites in ${seconds} s, ${interrupted} interrupted, slowest ${Math.round(slowestMs)} ms`;
}

/** Returns false if the write is rejected for lack of space. */
async function tryPut(kv, key, value, { mayTimeOut }, timedOut = new Set()) {
  try {
    await kv.put(key, value);
    return true;
  } catch (error) {
    if (NO_SPACE.test(error.message)) return false;
    assertInterrupted(error, null, mayTimeOut);
    timedOut.add(key);
    return tryPut(kv, key, value, { mayTimeOut }, timedOut);
  }
}

async function fillAndDelete({ clients }, options) {
  const { quotaBytes, valueBytes } = options;
  const stored = new Map();
  const timedOut = new Set();
  let keys = 0;
  await inParallel(clients, async (kv) => {
    for (;;) {
      const [key, value] = [`live/${keys % 5}/${keys}`, newValue(keys++, valueBytes)];
      if (!(await tryPut(kv, key, value, options, timedOut))) {
        // An attempt that has timed out may have been applied.
        if (timedOut.has(key)) await kv.delete(key);
        return;
      }
      stored.set(key, value);
      assert(keys * valueBytes < 3 * quotaBytes, "the quota is not enforced");
    }
  });
  await readBack(clients, stored);
  assert.equal(await clients[0].count("live/"), stored.size, "a rejected write was stored");
  // Writes that were admitted together may have exceeded the quota.
  await clients[0].deleteAll("hot/");
  await clients[0].deleteAll("live/0/");
  const startMs = performance.now();
  for (const kv of clients) {
    while (!(await tryPut(kv, "after", newValue(1, valueBytes), options))) {
      assert(performance.now() - startMs < WAIT_MS, "writes did not resume");
    }
  }
  const resumedMs = Math.round(performance.now() - startMs);
  return `full with ${stored.size} more keys, writable ${resumedMs} ms after a deletion`;
}

async function run(urls, options, killLeader) {
  // Each client prefers another member.
  const clients = urls.map((_, i) =>
    connect([...urls.slice(i), ...urls.slice(0, i)], { timeout: WAIT_MS }),
  );
  try {
    const target = { clients, urls, killLeader };
    return [await overwrite(target, options), await fillAndDelete(target, options)];
  } finally {
    await Promise.all(clients.map((kv) => kv.close()));
  }
}

/** Returns a summary of each phase. */
export async function soakFullCluster(options) {
  const flags = ["--compact-when-full", `--quota-backend-bytes=${options.quotaBytes}`];
  const command = cairnCommand("server");
  await using cluster = await ClusterProcesses.start({ command, size: 3, flags });
  const urls = cluster.members.map(({ place }) => `http://127.0.0.1:${place.clientPort}`);
  return await run(urls, options, async () => {
    const leader = await cluster.waitForLeader();
    await leader.kill();
    cluster.restart(leader);
    await cluster.waitHealthy();
    return cluster.members.indexOf(leader);
  });
}

export async function soakFullEmbeddedMember(options) {
  await using member = await startMember({ flags: { "quota-backend-bytes": options.quotaBytes } });
  return await run([member.url], options);
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      "quota-mib": { type: "string", default: "64" },
      times: { type: "string", default: "20" },
      "value-bytes": { type: "string", default: "16000" },
      kills: { type: "string", default: "4" },
    },
  });
  const options = {
    quotaBytes: Number(values["quota-mib"]) * 2 ** 20,
    times: Number(values.times),
    valueBytes: Number(values["value-bytes"]),
    kills: Number(values.kills),
  };
  for (const line of await soakFullCluster(options)) console.log(`three members: ${line}`);
  for (const line of await soakFullEmbeddedMember(options)) console.log(`embedded member: ${line}`);
}

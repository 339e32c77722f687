// Overwrites many times the quota at full speed with --compact-when-full, beside a watcher that does not read. No write
// may fail, unless its member is killed. Then fills the store with live data, and measures how soon writes resume after
// a deletion. This runs on three members whose leader is killed repeatedly, and then on an embedded member in memory.
//
//   npm run build && bun test/soak/full-store.ts [--quota-mib 64] [--times 20] [--value-bytes 16000]

import assert from "node:assert/strict";
import { createConnection } from "node:net";
import { parseArgs } from "node:util";
import { startMember } from "../../src/client/embed/index.ts";
import { connect } from "../../src/client/public/index.ts";
import { cairnCommand } from "../support/cairn-command.ts";
import { ClusterProcesses, quickCluster } from "../support/cluster/cluster-processes.ts";

const WRITERS = 48;
const KEYS = 200;
const KILLS = 4;
const RESUME_MS_MAX = 10_000;
const NO_SPACE = /database space exceeded/;

const { values } = parseArgs({
  options: {
    "quota-mib": { type: "string", default: "64" },
    times: { type: "string", default: "20" },
    "value-bytes": { type: "string", default: "16000" },
  },
});
const quotaBytes = Number(values["quota-mib"]) * 2 ** 20;
const value = new Uint8Array(Number(values["value-bytes"])).fill(120);
const writes = Math.ceil((quotaBytes * Number(values.times)) / value.length);

/** Opens a watch without reading it. The returned function reads it, and tells whether a compaction has canceled it. */
function stalledWatch(url) {
  const body = JSON.stringify({ create_request: { key: btoa("hot/"), range_end: btoa("hot0") } });
  const socket = createConnection(Number(new URL(url).port), "127.0.0.1").pause();
  const head = `POST /v3/watch HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: ${body.length}`;
  socket.write(`${head}\r\n\r\n${body}`);
  socket.on("error", () => {}).unref();
  return async () => {
    socket.setTimeout(RESUME_MS_MAX, () => socket.end());
    let tail = "";
    for await (const chunk of socket) {
      tail = tail.slice(-100) + chunk;
      if (tail.includes('"compact_revision"')) return true;
    }
    return false;
  };
}

const inParallel = (clients, work) =>
  Promise.all(Array.from({ length: WRITERS }, (_, i) => work(clients[i % clients.length])));

async function overwrite(clients, urls, killLeader) {
  const watches = urls.map(stalledWatch);
  const startMs = performance.now();
  let sent = 0;
  let interrupted = 0;
  let slowestMs = 0;
  let faults = Promise.resolve();
  await inParallel(clients, async (kv) => {
    while (sent < writes + interrupted) {
      if (++sent % Math.ceil(writes / (KILLS + 0.9)) === 0 && killLeader) {
        faults = faults.then(killLeader).then((at) => {
          watches[at] = stalledWatch(urls[at]);
        });
      }
      const sentMs = performance.now();
      await kv.put(`hot/${sent % KEYS}`, value).catch((error) => {
        if (!killLeader || error.code !== "UNAVAILABLE" || /etcdserver/.test(error.message))
          throw error;
        interrupted++;
      });
      slowestMs = Math.max(slowestMs, performance.now() - sentMs);
    }
  });
  const seconds = Math.round((performance.now() - startMs) / 1000);
  await faults;
  const canceled = await Promise.all(watches.map((read) => read()));
  assert(canceled.includes(true), "no slow watcher was canceled");
  return `${writes} overwrites in ${seconds} s, ${interrupted} lost connections, slowest ${Math.round(slowestMs)} ms`;
}

/** Returns false if the write is rejected for lack of space. */
async function tryPut(kv, key) {
  try {
    await kv.put(key, value);
    return true;
  } catch (error) {
    assert.match(error.message, NO_SPACE);
    return false;
  }
}

async function fillAndDelete(clients) {
  let keys = 0;
  await inParallel(clients, async (kv) => {
    while (await tryPut(kv, `live/${keys % 10}/${keys++}`)) {
      assert(keys * value.length < 2 * quotaBytes, "the quota is not enforced");
    }
  });
  const liveBytes = (await clients[0].count("")) * value.length;
  await clients[0].deleteAll("live/0/");
  const startMs = performance.now();
  for (const kv of clients) {
    while (!(await tryPut(kv, "after"))) {
      assert(performance.now() - startMs < RESUME_MS_MAX, "writes did not resume");
    }
  }
  const resumedMs = Math.round(performance.now() - startMs);
  return `full with ${liveBytes >> 20} MiB of values, writable ${resumedMs} ms after deleting a tenth`;
}

async function run(name, urls, killLeader) {
  // Each client prefers another member.
  const clients = urls.map((_, i) =>
    connect([...urls.slice(i), ...urls.slice(0, i)], { timeout: "30s" }),
  );
  try {
    console.log(`${name}: ${await overwrite(clients, urls, killLeader)}`);
    console.log(`${name}: ${await fillAndDelete(clients)}`);
  } finally {
    await Promise.all(clients.map((kv) => kv.close()));
  }
}

const flags = ["--compact-when-full", `--quota-backend-bytes=${quotaBytes}`];
const command = cairnCommand("server");
const cluster = await ClusterProcesses.start({ ...quickCluster, command, size: 3, flags });
try {
  const urls = cluster.members.map(({ place }) => `http://127.0.0.1:${place.clientPort}`);
  await run(`three members, ${KILLS} leader kills`, urls, async () => {
    const leader = await cluster.waitForLeader();
    await leader.kill();
    cluster.restart(leader);
    await cluster.waitHealthy();
    return cluster.members.indexOf(leader);
  });
} finally {
  await cluster.remove();
}

await using member = await startMember({ flags: { "quota-backend-bytes": quotaBytes } });
await run("embedded member", [member.url]);

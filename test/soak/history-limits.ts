// Overwrites a few keys until their history has passed a limit many times, with --compact-when-full. No write may be
// rejected, no member may exit, and no database may take half of its disk. All writes go to the first member, and none is
// retried. The disks are tmpfs mounts, which need root.
//
//   npm run build && bun test/soak/history-limits.ts [--limits quota,disk,memory,in-memory] [--members 1,3]
//     [--values large,small,mixed] [--mib SIZE_OF_THE_LIMIT] [--times MULTIPLE_OF_THE_LIMIT]

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, statSync } from "node:fs";
import { connect } from "node:http2";
import { parseArgs } from "node:util";
import { encodeTxnRequest } from "../../src/api/index.ts";
import { call, message } from "../bench/stalls/grpc-call.ts";
import { cairnCommand } from "../support/cairn-command.ts";
import { ClusterProcesses } from "../support/cluster/cluster-processes.ts";

const MIB = 2 ** 20;
const WRITERS = 8;
const PUTS_PER_TXN = 125;
const LARGE_VALUE = new Uint8Array(400_000).fill(120);
const SMALL_VALUE = Buffer.alloc(100, "v");
const LIMITS = {
  quota: { mib: 8, flagsOf: (mib) => [`--quota-backend-bytes=${mib * MIB}`] },
  disk: { mib: 64, flagsOf: () => [] },
  memory: { mib: 320, flagsOf: (mib) => [`--memory-limit=${mib}MiB`] },
  "in-memory": { mib: 320, flagsOf: (mib) => [`--memory-limit=${mib}MiB`, "--in-memory"] },
};

const { values: options } = parseArgs({
  options: {
    limits: { type: "string", default: Object.keys(LIMITS).join() },
    members: { type: "string", default: "1,3" },
    values: { type: "string", default: "large,small,mixed" },
    mib: { type: "string" },
    times: { type: "string" },
  },
});

const smallPuts = (group) =>
  Array.from({ length: PUTS_PER_TXN }, (_, i) => ({
    request_put: { key: Buffer.from(`small/${group}/${i}`), value: SMALL_VALUE },
  }));
const SMALL_TXNS = Array.from({ length: 8 }, (_, i) =>
  message(encodeTxnRequest, { success: smallPuts(i) }),
);

function writeOf(values, number) {
  if (values === "small" || (values === "mixed" && number % 10 !== 0)) {
    const txn = SMALL_TXNS[number % SMALL_TXNS.length];
    return { txn, bytes: PUTS_PER_TXN * SMALL_VALUE.length };
  }
  const bytes = values === "large" ? LARGE_VALUE.length : (number * 7919) % LARGE_VALUE.length;
  const body = LARGE_VALUE.subarray(0, bytes);
  return { path: `/kv/large${number % 3}`, body, bytes };
}

const urlOf = (member) => `http://127.0.0.1:${member.place.clientPort}`;

async function overwrite(member, values, totalBytes) {
  let count = 0;
  let sentBytes = 0;
  const session = connect(urlOf(member)).on("error", () => {});
  const errorOf = async ({ txn, path, body }) => {
    if (txn !== undefined) return (await call(session, "KV/Txn", txn)).error;
    const response = await fetch(urlOf(member) + path, { method: "PUT", body });
    const text = await response.text();
    return response.ok ? null : text;
  };
  const writer = async () => {
    while (sentBytes < totalBytes) {
      const write = writeOf(values, count++);
      sentBytes += write.bytes;
      const error = await errorOf(write);
      assert(error === null, `write ${count} was rejected after ${sentBytes} bytes: ${error}`);
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, writer)).finally(() => session.destroy());
}

async function compactionsOf(member) {
  const page = await (await fetch(`${urlOf(member)}/metrics`)).text();
  return Number(/^cairn_compact_when_full_total (\d+)/m.exec(page)[1]);
}

async function run(limit, size, values) {
  const mib = Number(options.mib ?? LIMITS[limit].mib);
  const times = Number(options.times ?? (values === "large" ? 20 : 3));
  const flags = ["--compact-when-full", ...LIMITS[limit].flagsOf(mib)];
  const cluster = new ClusterProcesses({ command: cairnCommand("server"), size, flags });
  const mounts = [];
  try {
    for (let i = 0; i < size; i++) await cluster.make();
    for (const { dataDirectory } of limit === "disk" ? cluster.members : []) {
      mkdirSync(dataDirectory, { recursive: true });
      execFileSync("mount", ["-t", "tmpfs", "-o", `size=${mib}m,mode=700`, "none", dataDirectory]);
      mounts.push(dataDirectory);
    }
    for (const member of cluster.members) member.spawn(cluster.flagsOf("new"));
    await cluster.waitHealthy();
    const startMs = performance.now();
    await overwrite(cluster.members[0], values, times * mib * MIB);
    const seconds = Math.round((performance.now() - startMs) / 1000);
    for (const member of cluster.members) assert(member.isRunning, member.logTail());
    const compactions = await Promise.all(cluster.members.map(compactionsOf));
    const filesMib = mounts.map((path) =>
      Math.round(statSync(`${path}/member/snap/db`).size / MIB),
    );
    assert(Math.max(...filesMib) < mib / 2, `the databases have ${filesMib} MiB`);
    const files = mounts.length > 0 ? `, databases of ${filesMib} MiB` : "";
    return `${times} x ${mib} MiB in ${seconds} s, ${compactions} compactions${files}`;
  } finally {
    for (const path of mounts) execFileSync("umount", ["-l", path]);
    await cluster.remove();
  }
}

for (const limit of options.limits.split(",")) {
  for (const size of options.members.split(",")) {
    for (const values of options.values.split(",")) {
      const outcome = await run(limit, Number(size), values).catch((error) => {
        process.exitCode = 1;
        return `FAILED: ${error.message}`;
      });
      console.log(`${limit}, ${size} members, ${values} values: ${outcome}`);
    }
  }
}

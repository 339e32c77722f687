// Measures the disk space and the memory of a small store from `open`, beside `node:sqlite`. It needs Linux:
//   bun test/bench/small-store.ts
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createProject } from "../support/user-project.ts";

const COMMON = `
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const store = process.argv[2];
const SESSIONS = 100, ROUNDS = 864;
const megabytes = (bytes) => Number((bytes / 1e6).toPrecision(3));
const session = () => randomBytes(500).toString("hex");
const read = (path) => { try { return fs.readFileSync(path, "utf8"); } catch { return ""; } };
const residentBytes = (pid) => 1024 * Number(/VmRSS:\\s*(\\d+)/.exec(read("/proc/" + pid + "/status"))[1]);

function report(state) {
  const files = fs.readdirSync(store, { recursive: true }).map((name) => fs.statSync(store + "/" + name, { throwIfNoEntry: false }));
  const disk = files.reduce((sum, file) => sum + (file?.isFile() ? file.blocks * 512 : 0), 0);
  const member = fs.readdirSync("/proc").find((pid) => Number(pid) > 0 && read("/proc/" + pid + "/cmdline").includes("data-dir=" + store));
  const memory = { program: megabytes(residentBytes("self")), member: member && megabytes(residentBytes(member)) };
  console.log(state + ": " + megabytes(disk) + " MB on disk, resident MB " + JSON.stringify(memory));
}
`;

const PROGRAMS = {
  cairn: `
import { open } from "cairn-kv";
const kv = await open(store, { history: "1s", timeout: "1m" });
await kv.put("first", "1");
report("new store with one key");
for (let round = 0; round < ROUNDS; round++) {
  await Promise.all(Array.from({ length: SESSIONS }, (_, id) => kv.put("sessions/" + id, session(), { ttl: "30m" })));
}
const { revision } = (await kv.etcd.status()).header;
const isCompacted = () => kv.etcd.range({ key: "first", revision: Number(revision) - 1 }).then(() => false, () => true);
while (!(await isCompacted())) await sleep(500);
await sleep(30_000);
report("30 s after the overwrites");
await kv.close();
report("closed");`,

  "node:sqlite": `
import { DatabaseSync } from "node:sqlite";
fs.mkdirSync(store);
const db = new DatabaseSync(store + "/db");
db.exec("PRAGMA journal_mode = WAL; CREATE TABLE kv (key TEXT PRIMARY KEY, value TEXT, expires INTEGER)");
const put = db.prepare("INSERT OR REPLACE INTO kv VALUES (?, ?, ?)");
put.run("first", "1", null);
report("new store with one key");
for (let round = 0; round < ROUNDS; round++) {
  db.exec("BEGIN");
  for (let id = 0; id < SESSIONS; id++) put.run("sessions/" + id, session(), Date.now() + 1_800_000);
  db.exec("COMMIT");
}
await sleep(30_000);
report("30 s after the overwrites");
db.close();
report("closed");`,
};

const project = await createProject();
try {
  for (const [index, [name, program]] of Object.entries(PROGRAMS).entries()) {
    console.log(name);
    const script = join(project, `${index}.mjs`);
    writeFileSync(script, COMMON + program);
    const command = [process.execPath, script, join(project, `store-${index}`)];
    assert.equal(await Bun.spawn(command, { stdout: "inherit" }).exited, 0);
  }
} finally {
  rmSync(project, { recursive: true });
}

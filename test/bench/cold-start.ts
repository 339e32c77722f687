// Measures a program from its start to its first write, on a store with 1,000 keys. It needs Linux, dist/cairn, and
// `minio` on the path:
//
//   bun test/bench/cold-start.ts
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { join } from "node:path";
import { writeMemberScript } from "../../build/client/bun-entries.ts";
import { BUCKET, startS3 } from "../e2e/archive/s3-server.ts";
import { NO_METADATA_SERVICES } from "../support/no-metadata-services.ts";
import { until } from "../support/until.ts";
import { createProject, membersOf } from "../support/user-project.ts";
import { medians } from "./compare/run.ts";

const [RUNS, KEYS, REQUEST_MS] = [7, 1000, 30];
const CAIRN = `import { open } from "cairn-kv";
  const kv = await open(process.argv[2]);
  await Promise.all(Array.from({ length: process.argv[3] }, (_, at) => kv.put("key/" + at, "value")));
  console.log("written");
  await Bun.stdin.text();
  await kv.close();`;
const SQLITE = `import { Database } from "bun:sqlite";
  const db = new Database(process.argv[2] + ".sqlite");
  db.run("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; CREATE TABLE IF NOT EXISTS kv (key PRIMARY KEY, value)");
  for (let at = 0; at < process.argv[3]; at++) db.run("REPLACE INTO kv VALUES (?, ?)", ["key/" + at, "value"]);
  console.log("written");
  await Bun.stdin.text();`;

const project = await createProject();
const directory = join(project, "store");
const s3 = await startS3("minio");
const proxy = createServer(async (incoming, outgoing) => {
  await Bun.sleep(REQUEST_MS);
  const { url, method, headers } = incoming;
  const forwarded = request(s3.endpoint + url, { method, headers }, (response) =>
    response.pipe(outgoing.writeHead(response.statusCode, response.headers)),
  );
  incoming.pipe(forwarded.on("error", () => outgoing.destroy()));
}).listen(0, "127.0.0.1");
await once(proxy, "listening");
const AWS_ENDPOINT_URL = `http://127.0.0.1:${proxy.address().port}`;
const env = { ...NO_METADATA_SERVICES, ...s3.environment, AWS_ENDPOINT_URL };

function compile(name, ...flags) {
  const command = [process.execPath, "build", "--compile", `--outfile=${name}`, "app.ts", ...flags];
  const { exitCode, stderr } = Bun.spawnSync(command, { cwd: project });
  assert.equal(exitCode, 0, String(stderr));
  return [join(project, name)];
}

function cpuMsOf(pid) {
  const fields = readFileSync(`/proc/${pid}/stat`, "latin1").split(") ")[1].split(" ");
  return (Number(fields[11]) + Number(fields[12])) * 10;
}

async function start(command, location, writes = 1) {
  const startMs = performance.now();
  const child = Bun.spawn([...command, location, String(writes)], {
    cwd: project,
    env,
    stdin: "pipe",
  });
  await child.stdout.getReader().read();
  const ms = Math.round(performance.now() - startMs);
  const memberMs = membersOf(directory).reduce((sum, pid) => sum + cpuMsOf(pid), 0);
  child.stdin.end();
  assert.equal(await child.exited, 0);
  await until(() => membersOf(directory).length === 0);
  return { ms, memberMs };
}

async function measure(command, location) {
  await start(command, location, KEYS);
  const runs = [];
  while (runs.length < RUNS) runs.push(await start(command, location));
  return medians(runs);
}

try {
  await writeMemberScript(join(project, "node_modules", "cairn-kv", "lib"));
  writeFileSync(join(project, "app.ts"), CAIRN);
  writeFileSync(join(project, "sqlite.ts"), SQLITE);
  const script = "node_modules/cairn-kv/lib/bun/cairn.js";
  const programs = {
    package: [process.execPath, "app.ts"],
    bytecode: compile("bytecode", "--bytecode", "--format=esm", script),
    compiled: compile("compiled"),
  };
  console.log("| program | ms on a directory | the member's CPU ms | ms on a bucket |");
  console.log(
    `| bun:sqlite | ${(await measure([process.execPath, "sqlite.ts"], directory)).ms} | | |`,
  );
  for (const [name, command] of Object.entries(programs)) {
    rmSync(directory, { recursive: true, force: true });
    const local = await measure(command, directory);
    const bucket = await measure(command, `s3://${BUCKET}/${name}`);
    console.log(`| ${name} | ${local.ms} | ${local.memberMs} | ${bucket.ms} |`);
  }
} finally {
  proxy.close();
  await s3.stop();
  rmSync(project, { recursive: true });
}

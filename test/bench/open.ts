/**
 * `npm run bench:open -- [directory | bucket | starts | paced [SECONDS] | arrivals [SECONDS [webhook | put | lock]]]`
 * runs the first two parts by default. "directory" measures a Node script that opens 1,000 keys and reads one, until its
 * exit. "paced" and each workload of "arrivals" take ten minutes by default.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { open } from "../../src/client/embed/main.ts";
import { until } from "../support/until.ts";
import { createProject, membersOf, startProgram } from "../support/user-project.ts";
import { measureBuckets, measurePaced } from "./open-bucket.ts";
import { measureArrivals, measureStarts } from "./shared-arrivals.ts";

const RUNS = 11;
const PARTS = {
  directory: measureDirectory,
  bucket: measureBuckets,
  paced: measurePaced,
  arrivals: measureArrivals,
  starts: measureStarts,
};
const [part, seconds = 600, workload] = process.argv.slice(2);
assert(
  part === undefined || (part in PARTS && seconds > 0),
  "expected directory, bucket, starts, paced [SECONDS] or arrivals [SECONDS [WORKLOAD]]",
);
const project = await createProject();
const store = join(project, "store");
const untilStopped = () => until(() => membersOf(store).length === 0);

async function readKey() {
  const script = startProgram(project, store, 'console.log(String(await kv.get("key/7")));');
  assert.deepEqual([await script.exited, script.lines], [0, ["7"]], script.errors);
}

async function measure(name, run, prepare = () => {}) {
  const times = [];
  while (times.length < RUNS) {
    await prepare();
    const startMs = performance.now();
    await run();
    times.push(Math.round(performance.now() - startMs));
  }
  times.sort((one, other) => one - other);
  console.log(`${name}: median ${times[RUNS >> 1]} ms (${times[0]} to ${times.at(-1)})`);
}

async function measureDirectory() {
  await measure("empty script", () => Bun.spawn(["node", "--input-type=module", "-e", "0"]).exited);
  const kv = await open(store);
  await Promise.all(Array.from({ length: 1000 }, (_, at) => kv.put(`key/${at}`, String(at))));
  await measure("member running (goal 100 ms)", readKey);
  await kv.close();
  await measure("member stopped (goal 300 ms)", readKey, untilStopped);
  await untilStopped();
}

try {
  for (const name of part ? [part] : ["directory", "bucket"])
    await PARTS[name](project, Number(seconds), workload);
} finally {
  rmSync(project, { recursive: true });
}

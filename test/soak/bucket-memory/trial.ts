// Runs a seeded history in a control group, and then starts the store again in it, after a kill and after a clean stop.
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { S3StandIn } from "../../e2e/archive/s3-stand-in.ts";
import { ControlGroup } from "../../support/control-group.ts";
import { NO_METADATA_SERVICES } from "../../support/no-metadata-services.ts";
import { until } from "../../support/until.ts";

export const HISTORIES = ["fill", "overwrite", "queue"];
const MIB = 1024 * 1024;
/** Memory of an empty program and its member under load. */
const RUNTIMES_MIB = 100;
/** Memory that even the largest program leaves to its store. */
const STORE_MIB_MIN = 12;
const AMPLE_MIB = 8192;

/**
 * The program holds the fraction `share` of the memory beside the runtimes, and the store takes the fraction `size` of
 * what could still be restored. Without a size, the history writes more than its container can hold.
 */
export function drawTask(seed, cell) {
  const { limitMib, share, size, history } = cell;
  const random = new SeededRandom(Bun.hash.crc32(`${seed} ${JSON.stringify(cell)}`));
  const ownMib = Math.floor((limitMib - RUNTIMES_MIB - STORE_MIB_MIN) * share);
  const writtenMib = size ? (limitMib - RUNTIMES_MIB - ownMib) * size : limitMib - ownMib;
  const [valueBytes, batch] =
    cell.values ??
    random.pick([
      [500, 100],
      [5000, 10],
      [50_000, 1],
      [200_000, 1],
    ]);
  return {
    ...cell,
    valueBytes,
    batch,
    ownMib,
    keyCount: history === "queue" ? 1 : 10,
    writeCount: Math.ceil((writtenMib * MIB * 0.75) / (valueBytes * batch)),
    retention: random.pick(["1s", "1h"]),
    isClean: random.chance(0.5),
  };
}

async function runStep(project, bucket, limitMib, task) {
  const group = new ControlGroup(limitMib * MIB);
  const env = Object.assign({ PATH: process.env.PATH }, NO_METADATA_SERVICES, bucket.environment);
  const cmd = [
    ...group.join,
    task.runtime === "node" ? "node" : process.execPath,
    "program.mjs",
    JSON.stringify(task),
  ];
  const child = Bun.spawn(cmd, { cwd: project, env, stderr: "pipe", timeout: 600_000 });
  let peakMib = 0;
  const sampler = setInterval(() => {
    peakMib = Math.max(peakMib, Math.round(group.anonymousBytes() / MIB));
    if (group.hasKilled()) child.kill("SIGKILL");
  }, 20);
  const errors = child.stderr.text();
  const { value } = await child.stdout.getReader().read();
  clearInterval(sampler);
  const wasKilled = group.hasKilled();
  await until(() => {
    const ids = group.processIds().map(String);
    if (ids.length > 0) Bun.spawnSync(["sh", "-c", 'kill -9 "$@"', "sh", ...ids]);
    return ids.length === 0;
  });
  group.remove();
  if (wasKilled)
    throw new Error(
      `the kernel killed a process in the step "${task.step}": ${(await errors).slice(-300)}`,
    );
  if (value === undefined)
    throw new Error(`the step "${task.step}" failed: ${(await errors).slice(-3000)}`);
  return Object.assign(JSON.parse(Buffer.from(value).toString()), { peakMib });
}

/** Returns a summary, or throws what went wrong. `filler` is the project that writes the store. */
export async function runTrial(project, task, restarts = 1, filler = project) {
  for (const each of [project, filler])
    copyFileSync(join(import.meta.dir, "program.mjs"), join(each, "program.mjs"));
  await using bucket = new S3StandIn();
  const run = (step, isClean) =>
    runStep(project, bucket, task.limitMib, { ...task, step, isClean });
  const written = await (task.size
    ? runStep(filler, bucket, AMPLE_MIB, { ...task, step: "write" })
    : run("write", task.isClean));
  const isFull = task.history === "fill" && !task.size;
  if ((written.rejection !== null) !== isFull) {
    throw new Error(`unexpected end of the writes: ${JSON.stringify(written)}`);
  }
  const steps = [written, await run("use", !task.isClean)];
  for (let count = 0; isFull && count < restarts; count++) steps.push(await run("grow", true));
  steps.push(await run("empty", true));
  if (steps.some(({ before }, at) => at > 0 && before !== steps[at - 1].after)) {
    throw new Error(`the store has changed: ${JSON.stringify(steps)}`);
  }
  const writtenMb = steps.map(({ writes }) => (writes * task.batch * task.valueBytes) / 1e6);
  // The first restarts may use the memory that garbage had taken when the store became full.
  const gainedMb = writtenMb.slice(2 + Math.ceil(restarts / 2), -1).reduce((a, b) => a + b, 0);
  if (gainedMb > task.limitMib / 32) throw new Error(`restarts have gained room: ${writtenMb}`);
  const [peaksMib, seconds] = ["peakMib", "seconds"].map((name) => steps.map((each) => each[name]));
  return { writtenMb, bases: bucket.names("/base/").length, peaksMib, seconds };
}

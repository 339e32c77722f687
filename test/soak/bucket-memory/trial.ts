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

/** Every history writes more than its container can hold. */
export function drawTask(seed, limitMib, history) {
  const random = new SeededRandom(Bun.hash.crc32(`${seed} ${limitMib} ${history}`));
  const [valueBytes, batch] = random.pick([
    [500, 100],
    [5000, 10],
    [50_000, 1],
    [200_000, 1],
  ]);
  return {
    history,
    valueBytes,
    batch,
    ownMib: random.pick([0, Math.floor((limitMib - 128) / 3)]),
    keyCount: history === "queue" ? 1 : 10,
    writeCount: Math.ceil((limitMib * MIB * 0.75) / (valueBytes * batch)),
    retention: random.pick(["1s", "1h"]),
    isClean: random.chance(0.5),
  };
}

async function runStep(project, bucket, limitMib, task) {
  const group = new ControlGroup(limitMib * MIB);
  const env = Object.assign({ PATH: process.env.PATH }, NO_METADATA_SERVICES, bucket.environment);
  const cmd = [
    ...group.join,
    task.runtime ?? process.execPath,
    "program.mjs",
    JSON.stringify(task),
  ];
  const child = Bun.spawn(cmd, { cwd: project, env, stderr: "pipe", timeout: 300_000 });
  let peakMib = 0;
  const sampler = setInterval(() => {
    peakMib = Math.max(peakMib, Math.round(group.anonymousBytes() / MIB));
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
  if (wasKilled) throw new Error(`the kernel killed a process in the step "${task.step}"`);
  if (value === undefined)
    throw new Error(`the step "${task.step}" failed: ${(await errors).slice(-3000)}`);
  return Object.assign(JSON.parse(Buffer.from(value).toString()), { peakMib });
}

/** Returns a summary, or throws what went wrong. */
export async function runTrial(project, limitMib, task) {
  copyFileSync(join(import.meta.dir, "program.mjs"), join(project, "program.mjs"));
  await using bucket = new S3StandIn();
  const run = (step, isClean) =>
    runStep(project, bucket, limitMib, Object.assign({}, task, { step, isClean }));
  const written = await run("write", task.isClean);
  if ((written.rejection !== null) !== (task.history === "fill")) {
    throw new Error(`unexpected end of the writes: ${JSON.stringify(written)}`);
  }
  const starts = [await run("read", !task.isClean), await run("empty", true)];
  if (
    starts.some(({ keys, revisions }) => keys !== written.keys || revisions !== written.revisions)
  ) {
    throw new Error(`the store has changed: ${JSON.stringify([written, ...starts])}`);
  }
  const writtenMb = Math.round((written.writes * task.batch * task.valueBytes) / 1e6);
  const peaksMib = [written, ...starts].map(({ peakMib }) => peakMib);
  return { writtenMb, keys: written.keys, bases: bucket.names("/base/").length, peaksMib };
}

// Six programs share a bucket on MinIO while they are frozen and killed. Their counters must be linearizable, and a
// program without the option must then find every write:
//   bun test/soak/archive/shared-bucket.ts MINUTES [PROJECT_WITH_AN_EARLIER_RELEASE]
import "../../support/no-metadata-services.ts";
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { BUCKET, startS3 } from "../../e2e/archive/s3-server.ts";
import { DrivenProgram } from "../../support/driven-program.ts";
import { createProject } from "../../support/user-project.ts";

const LOCATION = `s3://${BUCKET}/store`;
const LOCKED_INCREMENT = `{
  const lock = await kv.lock("job", { ttl: "10s" });
  try {
    const next = Number((await kv.get("locked"))?.text() ?? 0) + 1;
    if ((await kv.if(lock.fence, (t) => t.put("locked", String(next)))).succeeded) return next;
    throw new Error("the lock was lost");
  } finally {
    await lock.release();
  }
}`;

const project = await createProject();
const [minutes = 1, lastProject = project] = process.argv.slice(2);
const server = await startS3("minio");
const random = new SeededRandom(testSeed);
const untilMs = performance.now() + minutes * 60_000;
const counters = ["a", "b", "locked"].map((key) => ({ key, sent: 0, seen: 0, values: new Set() }));
const totals = {};
const programs = [];
const count = (name) => {
  totals[name] = (totals[name] ?? 0) + 1;
};

/** A counter is linearizable if each value is issued once, and no call sees less than an earlier one, or than was sent. */
async function call(program, counter, isWrite) {
  const { key, seen, values } = counter;
  if (isWrite) counter.sent++;
  const write = key === "locked" ? LOCKED_INCREMENT : `kv.increment("${key}")`;
  const { freezes } = program;
  const { value, error } = await program.attempt(
    isWrite ? write : `Number((await kv.get("${key}"))?.text() ?? 0)`,
  );
  if (error !== undefined) {
    const isDisturbed = !program.isUp || freezes % 2 === 1 || program.freezes !== freezes;
    count(isDisturbed ? "failed in a frozen or killed program" : `failed: ${error.slice(0, 100)}`);
    return false;
  }
  assert(
    value >= seen + Number(isWrite) && value <= counter.sent,
    `${key}: ${value} after ${seen}`,
  );
  assert(!isWrite || !values.has(value), `${key} reached ${value} twice`);
  if (isWrite) values.add(value);
  counter.seen = Math.max(counter.seen, value);
  count(isWrite ? "writes" : "reads");
  return true;
}

async function runPrograms(slot) {
  while (performance.now() < untilMs) {
    using program = Object.assign(new DrivenProgram(project, server.environment), { freezes: 0 });
    programs[slot] = await program.open(LOCATION, { shared: true, history: "5m" });
    while (program.isUp && performance.now() < untilMs) {
      await call(
        program,
        random.chance(0.1) ? counters[2] : counters[random.below(2)],
        random.chance(0.5),
      );
      await Bun.sleep(random.below(2000));
    }
    for (const line of program.errors.split("\n").filter(Boolean)) count(line.slice(0, 70));
  }
}

async function disturb() {
  while (performance.now() < untilMs) {
    await Bun.sleep(random.below(20_000));
    const program = programs[random.below(6)];
    if (!program?.isUp || program.freezes % 2 === 1) continue;
    const signal = random.chance(0.3) ? "SIGKILL" : "SIGSTOP";
    count(signal);
    program.signal(signal);
    program.freezes++;
    void Bun.sleep(random.pick([1000, 5000, 20_000, 60_000])).then(() => {
      program.signal("SIGCONT");
      program.freezes++;
    });
  }
}

try {
  await Promise.all([disturb(), ...Array.from({ length: 6 }, (_, slot) => runPrograms(slot))]);
  await Bun.$`${project}/node_modules/cairn-kv/lib/cairn archive verify ${LOCATION}`.env({
    ...process.env,
    ...server.environment,
  });
  using last = await new DrivenProgram(lastProject, server.environment).open(LOCATION, {});
  for (const counter of counters) assert(await call(last, counter, false));
  console.log("linearizable, and complete without the option");
} finally {
  console.log(totals);
  for (const program of programs) program?.signal("SIGKILL");
  await server.stop();
  rmSync(project, { recursive: true });
}

// Six programs with default options and unequal memory share a bucket on MinIO, while they are frozen and killed.
// Their calls must be linearizable, and the bucket must stay bounded. It uses the executable of `npm run build`:
//   bun test/soak/archive/shared-bucket.ts MINUTES [PROJECT]
// PROJECT is a directory in which another release of cairn-kv is installed. Half of the programs then use that one.
import "../../support/no-metadata-services.ts";
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { ArchiveFiles, readHead } from "../../../src/archive/index.ts";
import { TEST_TOOLS } from "../../../src/archive/testing/archived-log.ts";
import { SHARED_QUOTA_BYTES } from "../../../src/base/shared-quota.ts";
import { SystemClock } from "../../../src/io/index.ts";
import { SeededRandom } from "../../../src/io/testing/seeded-random.ts";
import { testSeed } from "../../../src/io/testing/test-seed.ts";
import { openStore } from "../../e2e/archive/open-store.ts";
import { BUCKET, startS3 } from "../../e2e/archive/s3-server.ts";
import { checkLinearizable } from "../../simulation/checkers/linearizable.ts";
import { DrivenProgram } from "../../support/driven-program.ts";
import { createProject } from "../../support/user-project.ts";
import { CALLS, codeOf, GROUP_MODEL } from "./shared-calls.ts";

const LOCATION = `s3://${BUCKET}/store`;
const MEMORY_MB = [256, 256, 512, 1024, 1024, 4096];
/** Calls move on to new keys after this time, so that old calls with an unknown outcome cannot excuse a fault. */
const GROUP_MS = 30_000;
/** Fills a segment, so that the retention lasts only a minute or two. */
const FILL = 'void (await kv.put("filler", crypto.getRandomValues(new Uint8Array(17_000))))';
/** Two bases, one upload in progress, two abandoned ones, and the log. */
const BUCKET_BYTES_MAX = 6 * SHARED_QUOTA_BYTES;
const BEYOND_RETENTION = "freezes beyond the retention";

const minutes = Number(process.argv[2] ?? 2);
assert(minutes > 0, "the argument must be a number of minutes");
const project = await createProject();
const projects = [project, ...process.argv.slice(3, 4)];
const server = await startS3("minio");
const archive = new ArchiveFiles(
  openStore(LOCATION, server.environment),
  TEST_TOOLS,
  new SystemClock(),
);
const random = new SeededRandom(testSeed);
const startMs = performance.now();
const elapsedMs = () => performance.now() - startMs;
const leftMs = () => Math.max(0, minutes * 60_000 - elapsedMs());
const currentGroup = () => Math.floor(elapsedMs() / GROUP_MS);
const [history, programs, totals] = [[], new Set(), {}];
let [sleepers, largestBytes] = [0, 0];

function count(name) {
  totals[name] = (totals[name] ?? 0) + 1;
}

async function withProgram(megabytes, use) {
  const env = { ...server.environment, AWS_LAMBDA_FUNCTION_MEMORY_SIZE: String(megabytes) };
  using program = new DrivenProgram(random.pick(projects), env);
  programs.add(program);
  await use(await program.open(LOCATION, { shared: true }));
  programs.delete(program);
  for (const line of program.errors.split("\n").filter(Boolean)) count(line.slice(0, 120));
}

/** Makes a call and records it. Resolves with its error, if any. */
async function call(program, kind, group = currentGroup()) {
  if (kind === "fill") return (await program.attempt(FILL)).error;
  const client = history.length + 1;
  const input = { kind, group, key: random.pick(["a", "b"]), value: 10 * client };
  const entry = { client, input, callTime: elapsedMs() };
  history.push(entry);
  const { value, error, mayHaveHappened } = await program.attempt(codeOf(input));
  if (error === undefined) entry.outcome = { kind: "ok", output: value, returnTime: elapsedMs() };
  else entry.outcome = { kind: mayHaveHappened === false ? "failed" : "unknown" };
  return error;
}

/** The first freeze and half of the others last until the log no longer has the commits that the program needs next. */
async function freeze(program) {
  program.signal("SIGSTOP");
  count("freezes");
  if (totals.freezes === 1 || (sleepers < 2 && random.chance(0.5))) {
    sleepers++;
    const sequence = (await readHead(archive))?.tail.at(-1).sequence ?? 0;
    const isBeyond = async () => (await readHead(archive))?.segments[0]?.first > sequence + 2;
    while (leftMs() > 0 && !(await isBeyond())) await Bun.sleep(3000);
    if (await isBeyond()) count(BEYOND_RETENTION);
    sleepers--;
  } else {
    await Bun.sleep(random.pick([1000, 5000, 15_000]));
  }
  program.signal("SIGCONT");
}

async function work(program) {
  while (leftMs() > 0) {
    // All programs begin their calls at the same ticks, so that they race even at this low rate.
    await Bun.sleep(1000 - (elapsedMs() % 1000) + random.below(20));
    if (random.chance(0.3)) continue;
    const kind = random.chance(0.35) ? "fill" : random.pick(Object.keys(CALLS));
    const pending = call(program, kind);
    const fault = random.chance(0.025) ? random.pick(["freeze", "kill"]) : null;
    if (fault !== null) await Bun.sleep(random.below(40));
    if (fault === "freeze") await freeze(program);
    if (fault === "kill") program.signal("SIGKILL");
    const error = await pending;
    if (error === undefined) count(kind);
    else count(fault ? `failed in a ${fault}` : `failed undisturbed: ${error.slice(0, 120)}`);
    if (fault === "kill") return count("kills");
    assert(program.isUp, program.errors);
    if (totals.freezes === undefined || random.chance(0.01)) await freeze(program);
  }
}

async function runPrograms(megabytes) {
  while (leftMs() > 0) await withProgram(megabytes, work);
}

async function report() {
  while (leftMs() > 0) {
    await Bun.sleep(Math.min(60_000, leftMs() + 1));
    const objects = await archive.store.list("");
    const bytes = objects.reduce((sum, each) => sum + each.bytes, 0);
    largestBytes = Math.max(largestBytes, bytes);
    const beforeMs = elapsedMs();
    await withProgram(MEMORY_MB[0], async (program) => {
      const start = (await call(program, "list")) ?? `${Math.round(elapsedMs() - beforeMs)} ms`;
      const size = `${objects.length} objects, ${(bytes / 1e6).toFixed(1)} MB`;
      console.log(
        `${Math.round(beforeMs / 1000)} s: ${history.length} calls, ${size}, cold start ${start}`,
      );
    });
  }
}

async function cleanUp() {
  console.log(totals);
  for (const program of programs) program.signal("SIGKILL");
  rmSync(project, { recursive: true });
  await server.stop();
}

for (const signal of ["SIGINT", "SIGTERM"])
  process.once(signal, () => cleanUp().finally(() => process.exit(1)));
try {
  await Promise.all([report(), ...MEMORY_MB.map(runPrograms)]);
  await withProgram(MEMORY_MB[0], async (program) => {
    for (let group = currentGroup(); group >= 0; group--)
      assert.ifError(await call(program, "list", group));
  });
  const { kind, partition, blocked } = checkLinearizable(history, GROUP_MODEL);
  for (const entry of history)
    if (String(entry.input.group) === partition) console.log(JSON.stringify(entry));
  assert.equal(kind, "ok", `${kind} at ${JSON.stringify(history[blocked])}`);
  console.log(`${history.length} calls are linearizable`);
  await Bun.$`${project}/node_modules/cairn-kv/lib/cairn archive verify ${LOCATION}`.env({
    ...process.env,
    ...server.environment,
  });
  assert(largestBytes <= BUCKET_BYTES_MAX, `the bucket grew to ${largestBytes} bytes`);
  if (minutes >= 10)
    for (const name of [BEYOND_RETENTION, "kills", ...Object.keys(CALLS)])
      assert(totals[name] > 0, `the run had no ${name}`);
} finally {
  await cleanUp();
}

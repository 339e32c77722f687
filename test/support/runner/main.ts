// `npm test`: builds the executable if it has changed, and runs `bun test` once for each phase.
//
//   npm test -- [--phase=deterministic|processes] [--complete] [--except=PATH] [PATH]... [FLAG OF BUN TEST]...
//
// With --complete, all long tests and random cases run, and a skipped test fails the run unless the skip is intended.
// If CAIRN_DURATIONS names a file, the duration of each test file is appended to it.

import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { testShare } from "../../../src/io/testing/test-seed.ts";
import { WORKERS_MAX } from "../cluster/ports.ts";
import { TEST_MS } from "../limits.ts";
import { repositoryDirectory } from "../reference.ts";
import { buildIfChanged } from "./build.ts";
import { keepLogs } from "./member-logs.ts";
import { findTestFiles, PHASES } from "./phases.ts";
import { formatDurations, parseReport, type TestResult } from "./report.ts";
import { selectedResults, summarize } from "./summary.ts";

const args = process.argv.slice(2);
const isComplete = args.includes("--complete");
const isQuick = !isComplete && testShare < 1;
const option = (prefix: string) => args.find((arg) => arg.startsWith(prefix))?.slice(prefix.length);
const onlyPhase = option("--phase=");
const excluded = option("--except=");
const rest = args.filter((arg) => !/^--(complete$|phase=|except=)/.test(arg));
const firstFlag = rest.findIndex((arg) => arg.startsWith("-"));
const filters = firstFlag < 0 ? rest : rest.slice(0, firstFlag);
const bunFlags = rest.slice(filters.length);
if (onlyPhase !== undefined && !PHASES.includes(onlyPhase)) {
  console.error(`unknown phase "${onlyPhase}": use ${PHASES.join(" or ")}`);
  process.exit(2);
}

const results: TestResult[] = [];
const scratch = mkdtempSync(join(tmpdir(), "cairn-tests-"));
process.on("exit", () => rmSync(scratch, { recursive: true, force: true }));
const { CAIRN_DURATIONS: durationsPath, ...inherited } = process.env;
const env = { ...inherited, CAIRN_TEST_LOGS: join(scratch, "logs") };

/** Returns whether the command succeeded. A failure also fails the whole run. */
async function bun(...words: string[]): Promise<boolean> {
  const code = await Bun.spawn([process.execPath, ...words], {
    cwd: repositoryDirectory,
    env: isComplete ? { ...env, CAIRN_SHARE: "1" } : env,
    stdio: ["ignore", "inherit", "inherit"],
  }).exited;
  if (code !== 0) process.exitCode = 1;
  return code === 0;
}

async function runFiles(phase: string, files: readonly string[]): Promise<void> {
  const [list, report, timings] = ["txt", "xml", "json"].map((type) =>
    join(scratch, `${phase}.${type}`),
  );
  writeFileSync(list, files.map((file) => `./${file}\n`).join(""));
  // Simulations and soak tests are slow and sort last. They start first, so that no core is idle at the end.
  const estimates = files.map((file) => [file, /^test\/(simulation|soak)\//.test(file) ? 1000 : 1]);
  writeFileSync(timings, JSON.stringify({ version: 1, files: Object.fromEntries(estimates) }));
  const isDeterministic = phase === "deterministic";
  // A spare worker uses the time in which tests wait. Long tests of processes need their cores for real timeouts,
  // and quick deterministic tests would spend more on that worker's warm-up than they gain.
  const hasSpareWorker = isDeterministic ? !isQuick : isQuick;
  const workerCount = availableParallelism() + (hasSpareWorker ? 1 : 0);
  await bun(
    "test",
    "--env-file=test/support/runtime.env",
    ...(isDeterministic && isQuick ? ["--env-file=test/support/quick-runtime.env"] : []),
    `--parallel=${Math.min(workerCount, WORKERS_MAX)}`,
    "--no-isolate",
    // Concurrent tests of one file each start their own members.
    "--max-concurrency=4",
    `--timeout=${TEST_MS}`,
    "--pass-with-no-tests",
    `--files-from=${list}`,
    `--timings=${timings}`,
    "--update-timings",
    "--reporter=junit",
    "--reporter-junit-suites=flat",
    `--reporter-outfile=${report}`,
    ...bunFlags,
  );
  if (existsSync(report)) results.push(...parseReport(readFileSync(report, "utf8")));
  if (durationsPath) appendFileSync(durationsPath, formatDurations(readFileSync(timings, "utf8")));
}

const [deterministic, processes] = PHASES.map((phase) =>
  phase === (onlyPhase ?? phase)
    ? findTestFiles(repositoryDirectory, phase, filters, excluded)
    : [],
);
const isBuilt =
  processes.length > 0 && buildIfChanged(repositoryDirectory, () => bun("build/compile.ts"));
if (deterministic.length > 0) await runFiles("deterministic", deterministic);
if (await isBuilt) await runFiles("processes", processes);

const failedFiles = results.filter(({ outcome }) => outcome === "failed").map(({ file }) => file);
const kept = join(repositoryDirectory, ".test-logs", new Date().toISOString().replaceAll(":", ""));
for (const folder of keepLogs(env.CAIRN_TEST_LOGS, failedFiles, kept)) {
  console.log(`logs of the members: ${folder}`);
}
const { lines, hasFailed } = summarize(selectedResults(results, bunFlags), isComplete);
console.log(lines.join("\n"));
if (hasFailed) process.exitCode = 1;

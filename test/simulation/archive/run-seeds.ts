/** Runs the range of seeds that the command line names, and prints the violations and the totals. */
import { edenGC } from "bun:jsc";
import { writeFileSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { parseArgs } from "node:util";
import { parseAge } from "../members/age.ts";
import type { StageRun, StageRunOptions } from "./stage-run.ts";

const SEEDS_PER_REPORT = 100;
const SEEDS_PER_FULL_COLLECTION = 100;

/** `kinds` are the values of --focus. */
export async function runSeeds(
  runSeed: (options: StageRunOptions) => StageRun,
  kinds: readonly string[],
): Promise<void> {
  const { values } = parseArgs({
    options: {
      seeds: { type: "string", default: "100" },
      seed: { type: "string", default: "1" },
      focus: { type: "string" },
      age: { type: "string" },
      trace: { type: "string" },
      lines: { type: "string", default: "60" },
      keepGoing: { type: "boolean", default: false },
    },
  });

  const focus = kinds.find((mode) => mode === values.focus);
  if (focus !== values.focus) throw new Error(`--focus must be one of ${kinds.join(", ")}`);

  const first = Number(values.seed);
  const trace: string[] = [];
  const traceSink = values.trace === undefined ? undefined : (line: string) => trace.push(line);
  const counts = new Map<string, number>();
  // Background tasks of a member report their bugs this way, which ends a real process.
  const rejections: unknown[] = [];
  process.on("unhandledRejection", (error) => rejections.push(error));

  let seeds = 0;
  let failed = 0;
  let events = 0;
  while (seeds < Number(values.seeds) && (failed === 0 || values.keepGoing)) {
    const seed = first + seeds++;
    const run = runSeed({ seed, focus, age: parseAge(values.age), traceSink });
    await setImmediate();
    // The garbage collector underestimates the buffers of members and disks, and would run too late.
    if (seeds % SEEDS_PER_FULL_COLLECTION === 0) Bun.gc(true);
    else edenGC();
    if (seeds % SEEDS_PER_REPORT === 0) console.error(`${seeds} seeds done`);
    events += run.events;
    for (const [name, count] of run.counts) counts.set(name, (counts.get(name) ?? 0) + count);
    const crashes = rejections
      .splice(0)
      .map((error) => ({ rule: "crash", message: `${(error as Error).stack}` }));
    const [violation] = [...crashes, ...run.violations];
    if (violation === undefined) continue;
    failed++;
    for (const line of run.trace.last(Number(values.lines))) console.log(line);
    console.log(`seed ${seed}: ${violation.rule}: ${violation.message}`);
  }

  const { user, system } = process.cpuUsage();
  const totals = [...counts].sort().map(([name, count]) => `${name} ${count}`);
  console.log(totals.join(", "));
  console.log(
    `${seeds} seeds, ${failed} violations; per seed ${Math.round(events / seeds)} events and ` +
      `${((user + system) / 1000 / seeds).toFixed(1)} ms of CPU time`,
  );
  if (values.trace !== undefined) writeFileSync(values.trace, `${trace.join("\n")}\n`);
  process.exitCode = failed === 0 ? 0 : 1;
}

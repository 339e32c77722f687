/**
 * `npm run bench:compare`: the same work on a real etcd and on cairn, in turns. A whole run writes the tables of
 * docs/benchmarks.md; `--help` describes shorter runs.
 */
import { mkdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { buildAot } from "../../../build/aot.ts";
import { AOT_TARGET, isOwn } from "../../../build/targets.ts";
import { isolate } from "../../support/faults/system.ts";
import { aboutRun, digestsOf, etcdVersion } from "./machine.ts";
import {
  describeRounds,
  newerPublishedEtcd,
  publish,
  type StoredRun,
  storeRun,
  TABLES,
  type Table,
} from "./published.ts";
import { TABLE_HEAD, tableLines } from "./report.ts";
import { type RunPlan, resultOf, runAll } from "./run.ts";

const ALL = Object.values(TABLES).flat();
const [HEALTHY, COSTS, DEGRADED, NAMES] = [TABLES.healthy, TABLES.costs, TABLES.degraded, ALL].map(
  (scenarios) => scenarios.map(({ name }) => name),
);
const GROUPS = new Map([
  ["costs", COSTS],
  ["degraded", DEGRADED],
]);
const IS_ROOT = process.getuid?.() === 0;
const HELP = `npm run bench:compare -- [options]

Runs the same work on etcd and on cairn in turns and compares them. Needs the reference programs: CAIRN_REFERENCE_DIR,
or npm run fetch-reference. The slow disk needs strace. A whole run takes about 90 minutes and 40 GB of disk space.
It also builds and measures the AOT executable, stores its results, and writes the tables of docs/benchmarks.md and the
README. A table is written only with --etcd-build, after all of its scenarios ran at full size with the default rounds,
and with an etcd that is at least as new as the published one. Any other run just prints its results. The scenario pods
reads through RangeStream, or in pages if etcd is older than 3.7.

The scenarios with degraded links and disks need root, and add about 15 minutes. --only degraded runs all of them.
--only costs measures the CPU time of single operations, and --only kubernetes takes about seven minutes. These three
are the only tables that a run with --only can write.

  --quick       check that the benchmark works: one round, with a tenth of the durations and sizes
  --only NAMES  run only these scenarios, separated by commas:
                ${HEALTHY.join(", ")}, kubernetes
                costs: ${COSTS.join(", ")}
                degraded: ${DEGRADED.join(", ")}
  --etcd-build TEXT
                sentences that say where the etcd executable comes from, which are printed with the tables
  --aot PATH    measure this AOT executable too, instead of building one for a whole run
  --rounds N    how often each measurement is repeated (3)
  --dir PATH    where the members have their data (a temporary folder)
`;

const { values } = parseArgs({
  options: {
    quick: { type: "boolean", default: false },
    only: { type: "string" },
    "etcd-build": { type: "string" },
    aot: { type: "string" },
    rounds: { type: "string" },
    dir: { type: "string", default: tmpdir() },
    help: { type: "boolean", default: false },
  },
});

function fail(why: string): never {
  console.error(`bench:compare: ${why}`);
  process.exit(1);
}

function planOf(): RunPlan {
  const names =
    values.only?.split(",").flatMap((name) => GROUPS.get(name) ?? name) ??
    (IS_ROOT ? NAMES : NAMES.filter((name) => !DEGRADED.includes(name)));
  const unknown = names.find((name) => !NAMES.includes(name));
  if (unknown !== undefined) fail(`there is no scenario "${unknown}"; use ${NAMES.join(", ")}`);
  const rounds = values.rounds ?? (values.quick ? "1" : "3");
  if (!/^[1-9][0-9]{0,3}$/.test(rounds)) fail("--rounds must be a whole number from 1 to 9999");
  return {
    scenarios: ALL.filter(({ name }) => names.includes(name)),
    rounds: Number(rounds),
    scale: values.quick ? 0.1 : 1,
    directory: values.dir,
  };
}

async function main(): Promise<void> {
  if (values.help) return console.log(HELP);
  const plan = planOf();
  const isWhole = values.only === undefined && !values.quick;
  const tables = (Object.keys(TABLES) as Table[]).filter((table) =>
    table === "healthy" ? isWhole : TABLES[table].every((each) => plan.scenarios.includes(each)),
  );
  const newer = tables.map((table) => newerPublishedEtcd(table, etcdVersion())).find(Boolean);
  if (plan.scenarios.some(({ name }) => DEGRADED.includes(name))) {
    if (!IS_ROOT) fail("the degraded scenarios need root");
    isolate();
  } else if (values.only === undefined)
    console.log("The degraded scenarios are skipped, because they need root.");
  const etcdBuild = values["etcd-build"] ?? "";
  const reason =
    (newer && `they compare with etcd ${newer}, and this is ${etcdVersion()}`) ||
    (etcdBuild === "" && "--etcd-build does not describe the etcd executable") ||
    ((values.quick || plan.rounds !== 3) && "they need three full rounds");
  const refusal = reason && `The tables are not replaced, because ${reason}.`;
  if (refusal) console.log(refusal);
  const aot =
    values.aot ?? (isWhole && isOwn(AOT_TARGET) ? (await buildAot()).executable : undefined);
  mkdirSync(plan.directory, { recursive: true });
  const about = aboutRun(plan);
  if (plan.rounds === 1) console.log("Figures are from a single round.");
  if (values.quick) console.log("All durations and sizes are a tenth of those that the rows name.");
  console.log(`${about}\n${etcdBuild}\n\n${TABLE_HEAD}`);
  const run: StoredRun = {
    about,
    etcdVersion: etcdVersion(),
    etcdBuild,
    digests: digestsOf(aot),
    rounds: {},
  };
  let failures = 0;
  await runAll(
    { ...plan, aot: aot && resolve(aot) },
    {
      onResult(measurement, rounds) {
        run.rounds[measurement.name] = rounds;
        console.log(tableLines(measurement, resultOf(rounds)).join("\n"));
      },
      onFailure(where, failure) {
        failures++;
        console.error(`${where}: ${failure instanceof Error ? failure.message : failure}`);
      },
    },
  );
  console.log(`\n${describeRounds(run.rounds)}`);
  if (refusal) console.log(refusal);
  else if (Object.keys(run.rounds).length > 0) {
    for (const table of tables) storeRun(table, run);
    // The other tables may say that their conditions are those of the first.
    (Object.keys(TABLES) as Table[]).forEach(publish);
  }
  if (failures > 0) fail(`${failures} measurements failed`);
}

for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(130));
await main().catch((failure: Error) => fail(failure.message));
process.exit(0);

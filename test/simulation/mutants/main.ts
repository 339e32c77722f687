// Puts each incident of incidents.ts into a copy of the tree and runs the simulator there until it finds it.
// If a mutant names a test, that test is run instead and must fail.
//   bun test/simulation/mutants/main.ts [--guards | --archive | --managed | --lifecycle | --disk | --sharing | --plan
//     | --age | --witness] [--only 3] [--seeds 2000] [--seed 1]
// Prints a table; ends with 1 when one was not found. An edit that no longer fits the code ends the run.

import { parseArgs } from "node:util";
import { ChangedSource } from "../../../src/io/testing/changed-source.ts";
import { archiveMutants } from "../archive/mutants.ts";
import { diskMutants } from "../disk/mutants.ts";
import { planMutants } from "../enumeration/mutants.ts";
import { lifecycleMutants } from "../lifecycle/mutants.ts";
import { managedMutants } from "../managed/mutants.ts";
import { sharingMutants } from "../sharing/mutants.ts";
import { witnessMutants } from "../witness/mutants.ts";
import { ageMutants } from "./age-mutants.ts";
import { guards } from "./guards.ts";
import { type Incident, incidents, type NamedTest } from "./incidents.ts";

const RUN_SECONDS_MAX = 900;
const FOUND = /^seed (\d+): ([\w-]+): (.*)$/m;

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    seeds: { type: "string", default: "2000" },
    seed: { type: "string", default: "1" },
    /** Not the incidents, but guards of cairn's own. */
    guards: { type: "boolean", default: false },
    /** Faults of the archive, which the archive simulation must find. */
    archive: { type: "boolean", default: false },
    /** The safety rules of self-managed clusters, which their simulation must check. */
    managed: { type: "boolean", default: false },
    /** The guards of the live restore and of the quorum recovery, which the combined simulation must check. */
    lifecycle: { type: "boolean", default: false },
    /** The defenses against a bad disk, which the disk simulation must check. */
    disk: { type: "boolean", default: false },
    /** The invariants of a shared store. */
    sharing: { type: "boolean", default: false },
    /** The rules of the witness, which the simulation of two voters must check. */
    witness: { type: "boolean", default: false },
    /** The guards of the pure decisions, which the enumeration must check. */
    plan: { type: "boolean", default: false },
    /** Counters that are cut to 32 bits, which the runs with old clusters must find. */
    age: { type: "boolean", default: false },
    /** One kind of run only. */
    focus: { type: "string" },
  },
});

/** Mutants of the simulations that have their own folder, by the name of that folder and of its option. */
const BY_FOLDER = {
  archive: archiveMutants,
  managed: managedMutants,
  lifecycle: lifecycleMutants,
  disk: diskMutants,
  sharing: sharingMutants,
  witness: witnessMutants,
};
const FOLDER = Object.keys(BY_FOLDER).find((name) => values[name]);
const MAIN = `test/simulation/${FOLDER ?? "cluster"}/main.ts`;
const source = new ChangedSource(["test"]);

function simulate(seeds: string, seed: string, focus = values.focus): string {
  const run = Bun.spawnSync(
    [
      ...["timeout", `${RUN_SECONDS_MAX}`, process.execPath, MAIN],
      ...["--seeds", seeds, "--seed", seed, "--lines", "0"],
      ...(focus === undefined ? [] : ["--focus", focus]),
    ],
    { cwd: source.directory },
  );
  return run.stdout.toString() + run.stderr.toString();
}

/** Runs a test. The result is "broken" if no test ran to its end, or if it failed without mentioning `rule`. */
function runTest({ file, name }: NamedTest, rule = ""): "passes" | "fails" | "broken" {
  const run = Bun.spawnSync(
    [
      ...["timeout", `${RUN_SECONDS_MAX}`, process.execPath, "test", `./${file}`],
      ...["--test-name-pattern", name.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")],
    ],
    { cwd: source.directory, env: { ...process.env, CAIRN_SHARE: "1", CAIRN_SEED: "1" } },
  );
  const lines = run.stderr.toString().split("\n");
  if (lines.some((line) => line.startsWith("(fail)") && line.includes(name))) {
    return run.stderr.includes(rule) ? "fails" : "broken";
  }
  return run.exitCode === 0 && lines.some((line) => /^ *[1-9]\d* pass/.test(line))
    ? "passes"
    : "broken";
}

/** Prints a row of the table. Returns whether the test fails with the mutant and passes without it. */
function checkTest(incident: Incident, test: NamedTest): boolean {
  const mutated = source.with(incident.edits, () => runTest(test, incident.rule));
  const original = runTest(test);
  const isKilled = mutated === "fails" && original === "passes";
  const result = isKilled ? "fails" : `**with the mutant: ${mutated}, without it: ${original}**`;
  console.log(`| ${incident.number} | ${incident.name} | ${test.file} | ${result} |`);
  return isKilled;
}

/** Prints a row of the table. Returns whether the incident was found. */
function hunt(incident: Incident): boolean {
  const startMs = performance.now();
  const focus = values.focus ?? incident.focus;
  const output = source.with(incident.edits, () => simulate(values.seeds, values.seed, focus));
  const seconds = ((performance.now() - startMs) / 1000).toFixed(0);
  const found = FOUND.exec(output);
  const at = found === null ? "**not found**" : `seed ${found[1]}`;
  const by = found === null ? output.trim().split("\n").at(-1)!.slice(0, 200) : `${found[2]}`;
  const text = found?.[3]?.slice(0, 140) ?? "";
  if (found !== null && by !== (incident.rule ?? by)) {
    console.log(
      `| ${incident.number} | ${incident.name} | ${at} | **${by}, not ${incident.rule}** | ${text} |`,
    );
    return false;
  }
  if (found !== null && FOUND.test(simulate("1", found[1]!, focus))) {
    console.log(
      `| ${incident.number} | ${incident.name} | ${at} | **is found without it, too: ${by}** |`,
    );
    return false;
  }
  console.log(`| ${incident.number} | ${incident.name} | ${at} | ${by} | ${seconds} s | ${text} |`);
  return found !== null;
}

/** Prints a row of the table. Returns whether the models that the mutant names have a counterexample. */
function enumerate({ number, name, focus, edits }: Incident): boolean {
  const command = [process.execPath, "test/simulation/enumeration/main.ts", "--focus", focus!];
  const run = source.with(edits, () => Bun.spawnSync(command, { cwd: source.directory }));
  const found = /^counterexample: (?!crash:)(.*)$/m.exec(run.stdout.toString())?.[1];
  console.log(`| ${number} | ${name} | ${found ?? "**not found**"} |`);
  return found !== undefined;
}

function main(): void {
  const clean = simulate("3", values.seed);
  if (!clean.includes(" 0 violations")) {
    console.log(`the tree itself does not run:\n${clean}`);
    process.exitCode = 2;
    return;
  }
  let survivors = 0;
  let count = 0;
  const lists = { guards, plan: planMutants, age: ageMutants };
  const ofCluster = lists[Object.keys(lists).find((name) => values[name])] ?? incidents;
  for (const incident of FOLDER === undefined ? ofCluster : BY_FOLDER[FOLDER]) {
    if (values.only !== undefined && !values.only.split(",").includes(`${incident.number}`))
      continue;
    const search = values.plan ? enumerate : hunt;
    const isKilled = incident.test ? checkTest(incident, incident.test) : search(incident);
    if (!isKilled) survivors++;
    count++;
  }
  source.remove();
  console.log(`${count} mutants, ${survivors} survivors`);
  process.exitCode = count > 0 && survivors === 0 ? 0 : 1;
}

main();

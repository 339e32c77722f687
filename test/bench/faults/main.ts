/** `npm run bench:faults`: the fault table for this build, earlier releases and etcd. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { CELLS, type Cell, FAULTS, partsOf } from "../../support/faults/catalog.ts";
import { buildJudge, VIOLATIONS } from "../../support/faults/judge.ts";
import { judgeCell } from "../../support/faults/judged-cell.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { serverCommand } from "../../support/reference-etcd.ts";
import { releasedProgram } from "../../support/released-program.ts";
import * as comparison from "./comparison.ts";

const HELP = `npm run bench:faults -- [options]

Holds each fault in a new cluster of three members while etcd's Go client uses it, and lists the cells in which this
build is clearly worse than another store. Exits with 1 if there are any. Needs root, iproute2, strace, and the Go
that ".ci/checkers .reference/checkers go" installs.

  --against STORE   a store to compare with: etcd, the commit of a release, or NAME=PATH of a cairn executable.
                    It can be repeated (etcd)
  --build STORE     judge this store instead of this checkout
  --only PATTERNS   cells, faults or roles, separated by commas: wrong-mtu/leader,hung-disk,all
  --concurrency N   cells that run at the same time (4)
  --hold SECONDS    how long each fault is held (20)
  --results DIR     where results and the members' logs are saved (.reference/faults)
  --run WHICH       what runs although it has a saved result: build, all or missing (build)
  --errors          also print the errors that the client got from the build
  --list            describe the faults
`;

const { values } = parseArgs({
  options: {
    against: { type: "string", multiple: true, default: ["etcd"] },
    build: { type: "string" },
    only: { type: "string" },
    concurrency: { type: "string", default: "4" },
    hold: { type: "string", default: "20" },
    results: { type: "string", default: join(repositoryDirectory, ".reference", "faults") },
    run: { type: "string", default: "build" },
    errors: { type: "boolean", default: false },
    list: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  },
});

function fail(why: string): never {
  console.error(`bench:faults: ${why}`);
  process.exit(2);
}

function positive(option: "concurrency" | "hold"): number {
  if (!/^[1-9]\d*$/.test(values[option])) fail(`--${option} must be a positive whole number`);
  return Number(values[option]);
}

function storeOf(text: string | undefined) {
  if (text === undefined) return { name: "build", kind: "cairn", command: serverCommand("cairn") };
  if (text === "etcd") return { name: text, kind: "etcd", command: serverCommand("etcd") };
  const [name, path = releasedProgram(name)] = text.split("=");
  if (path === null || !existsSync(path)) fail(`${text} is neither a commit nor an executable`);
  return { name, kind: "cairn", command: [resolve(path), "server"] };
}

function selectedCells(): Cell[] {
  const matches = (cell: Cell, pattern: string) => [cell, ...partsOf(cell)].includes(pattern);
  const patterns = values.only?.split(",") ?? CELLS;
  for (const pattern of patterns) {
    if (!CELLS.some((cell) => matches(cell, pattern))) fail(`no cell matches "${pattern}"`);
  }
  const cells = CELLS.filter((cell) => patterns.some((pattern) => matches(cell, pattern)));
  const missing = cells.filter((cell) => FAULTS[partsOf(cell)[0]].isAvailable?.() === false);
  if (missing.length > 0) console.log(`This machine lacks the means for ${missing.join(", ")}.`);
  return cells.filter((cell) => !missing.includes(cell));
}

/** Results with different holds are not comparable, and are kept apart. */
function directoryOf(store, cell: Cell): string {
  return resolve(values.results, `${values.hold}s`, store.name, cell.replace("/", "."));
}

function savedResult(store, cell: Cell) {
  const path = join(directoryOf(store, cell), "result.json");
  return existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : null;
}

/** Returns the number of cells that could not be run. */
async function runCells(stores, cells: readonly Cell[]): Promise<number> {
  const isDue = (store, cell: Cell) =>
    values.run === "all" ||
    (values.run === "build" && store === stores[0]) ||
    savedResult(store, cell) === null;
  const jobs = cells.flatMap((cell) =>
    stores
      .filter(({ kind }) => kind === "cairn" || !FAULTS[partsOf(cell)[0]].isCairnOnly)
      .filter((store) => isDue(store, cell))
      .map((store) => ({ store, cell })),
  );
  const [judge, holdSeconds] = [jobs.length > 0 ? await buildJudge() : "", positive("hold")];
  let failures = 0;
  const work = async (_: unknown, worker: number) => {
    // Members need the most CPU time when they start.
    if (worker < jobs.length) await Bun.sleep(worker * 2000);
    for (let job = jobs.shift(); job !== undefined; job = jobs.shift()) {
      const { store, cell } = job;
      const logs = directoryOf(store, cell);
      rmSync(logs, { recursive: true, force: true });
      mkdirSync(logs, { recursive: true });
      try {
        const { kind, command } = store;
        const result = await judgeCell({ cell, kind, command, judge, holdSeconds, logs });
        writeFileSync(join(logs, "result.json"), JSON.stringify(result, null, 2));
        console.error(`${cell} has run for ${store.name}, and ${jobs.length} are waiting`);
      } catch (failure) {
        failures++;
        console.error(`${cell} could not be run for ${store.name}: ${failure.message}`);
      }
    }
  };
  await Promise.all(Array.from({ length: positive("concurrency") }, work));
  return failures;
}

/** Prints the table, and returns a line for each violation and each figure in which the first store is worse. */
function compare(stores, cells: readonly Cell[]): string[] {
  const findings: string[] = [];
  console.log(comparison.TABLE_HEAD);
  for (const cell of cells) {
    const rows = stores
      .map((store) => ({ store, result: savedResult(store, cell) }))
      .filter(({ result }) => result !== null)
      .map(({ store, result }) => ({ store, result, figures: result.figures }));
    for (const { store, figures } of rows)
      console.log(comparison.tableLine(cell, store.name, figures));
    const [own, ...others] = rows;
    if (own?.store !== stores[0]) continue;
    if (values.errors) {
      const { victims, heldSeconds } = own.result;
      console.log(`  ${victims} had the fault from ${heldSeconds.join(" to ")} s`);
      for (const line of comparison.errorLines(own.result)) console.log(line);
    }
    for (const name of VIOLATIONS) {
      if (own.figures[name] > 0) findings.push(`${cell}: ${name} ${own.figures[name]}`);
    }
    for (const { store, figures } of others) {
      const worse = comparison
        .worseFigures(own.figures, figures, positive("hold"))
        .map((name) => `${name} ${own.figures[name]} > ${figures[name] ?? 0}`);
      if (worse.length > 0) findings.push(`${cell}, against ${store.name}: ${worse.join(", ")}`);
    }
  }
  return findings;
}

async function main(): Promise<number> {
  if (values.help || values.list) {
    const lines = Object.entries(FAULTS).map(
      ([name, { roles, description }]) => `${name} (${roles.join(", ")}): ${description}`,
    );
    console.log(values.help ? HELP : lines.join("\n"));
    return 0;
  }
  if (!["build", "all", "missing"].includes(values.run)) fail("--run is build, all or missing");
  if (process.getuid?.() !== 0) fail("the faults need root");
  const cells = selectedCells();
  const stores = [values.build, ...values.against].map(storeOf);
  if (new Set(stores.map(({ name }) => name)).size < stores.length) fail("a store is named twice");
  const failures = await runCells(stores, cells);
  const findings = compare(stores, cells);
  console.log(`\n${stores[0].name} is clearly worse in${findings.length > 0 ? ":" : " no cell."}`);
  for (const finding of findings) console.log(`- ${finding}`);
  if (failures > 0) fail(`${failures} cells could not be run`);
  return findings.length > 0 ? 1 : 0;
}

for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(130));
process.exit(await main().catch((failure: Error) => fail(failure.message)));

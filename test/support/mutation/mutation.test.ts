import { expect, test } from "bun:test";
import { mutate, sample, toMutants } from "./mutant.ts";
import { MutantRunner } from "./mutant-runner.ts";
import { formatRate } from "./report.ts";

const PATH = "src/a/b/file.ts";

function orAt(line) {
  const location = { start: { line, column: 4 }, end: { line, column: 10 } };
  return { id: "0", location, mutatorName: "LogicalOperator", replacement: "a || b" };
}

test("a mutant keeps the precedence of its expression, and its ID when other lines change", () => {
  const text = "x = a && b && c;\nx = a && b && c;";
  const [first, second] = toMutants(PATH, text, [orAt(0), orAt(1)]);
  expect(mutate(text, second)).toBe("x = a && b && c;\nx = (a || b) && c;");
  expect(first.id).not.toBe(second.id);
  expect(toMutants(PATH, `y();\n${text}`, [orAt(1)])).toMatchObject([{ id: first.id, line: 2 }]);
});

test("a sample depends only on the seed, and is spread over all mutants", () => {
  const mutants = Array.from({ length: 1000 }, (_, id) => ({ id }));
  const drawn = sample(mutants, 200, 1);
  expect(sample(mutants.toReversed(), 50, 1)).toEqual(drawn.slice(0, 50));
  expect(sample(mutants, 200, 2)).not.toEqual(drawn);
  expect(drawn.filter(({ id }) => id < 500).length).toBeWithin(80, 120);
});

/** Runs one mutant against tests of the form [path, cost, failure]. Returns the outcome and the tests that ran. */
async function run(rows, results = new Map(), budgetMs = Infinity) {
  const imports = new Set([PATH]);
  const tests = rows.map(([path, costMs, failure]) => ({
    path,
    hash: path,
    imports,
    costMs,
    failure,
  }));
  const ran = [];
  const sandbox = {
    costMs: ({ costMs }) => costMs,
    failureWith({ path, failure = null }) {
      ran.push(path);
      return failure;
    },
  };
  const runner = new MutantRunner(sandbox, tests, results);
  return [await runner.run({ id: "1", path: PATH }, budgetMs), ...ran];
}

test("the tests that reach a mutant run nearest and cheapest first, until one fails", async () => {
  const rows = [
    ["test/far", 1],
    ["src/a/parent", 1, "failed"],
    ["src/a/b/slow", 9],
    ["src/a/b/fast", 2],
    ["src/a/b/unrelated", null],
  ];
  expect(await run(rows)).toEqual(["killed", "src/a/b/fast", "src/a/b/slow", "src/a/parent"]);
  expect(await run(rows.slice(-1))).toEqual(["unreached"]);
});

test("a later run tries only the tests that a survivor has not passed", async () => {
  const results = new Map();
  const rows = [
    ["fast", 2],
    ["slow", 9],
  ];
  expect(await run(rows, results, 10)).toEqual(["unfinished", "fast"]);
  expect(await run(rows, results, 10)).toEqual(["unfinished"]);
  expect(await run(rows, results)).toEqual(["survived", "slow"]);
  rows.push(["new", 20, "failed"]);
  expect(await run(rows, results)).toEqual(["killed", "new"]);
  expect(await run(rows, results)).toEqual(["killed"]);
});

test("unreached and unfinished mutants lower the rate", () => {
  expect(formatRate("src/a", ["killed", "unreached", "killed", "unfinished"])).toBe(
    "src/a: 2 of 4 killed (50.0 %), 1 unreached, 1 unfinished",
  );
});

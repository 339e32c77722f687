import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { repositoryDirectory } from "../reference.ts";
import { findTestFiles, PHASES } from "./phases.ts";
import { parseReport } from "./report.ts";
import { selectedResults, summarize } from "./summary.ts";

test.each([
  ["src/raft/random-cluster.test.ts", "deterministic"],
  ["test/simulation/scenarios/member-crash.test.ts", "deterministic"],
  ["src/cli/ctl/etcdctl-watch.test.ts", "processes"],
  ["build/executable.test.ts", "processes"],
  ["build/release/system-packages.test.ts", "processes"],
  ["test/soak/kill-loop.test.ts", "processes"],
])("%s runs only in the phase %s", (file, expected) => {
  const isIn = (phase) => findTestFiles(repositoryDirectory, phase, [file]).includes(file);
  expect(PHASES.filter(isIn)).toEqual([expected]);
});

test("a path and its exclusion together select each file once", () => {
  const find = (...selection) => findTestFiles(repositoryDirectory, "deterministic", ...selection);
  const path = "./test/simulation/";
  expect([...find([path]), ...find([], path)].sort()).toEqual(find([]));
});

function resultsOf(source, env = {}) {
  const cwd = mkdtempSync(join(tmpdir(), "cairn-report-"));
  try {
    writeFileSync(join(cwd, "a.test.ts"), source);
    const flags = ["--reporter=junit", "--reporter-junit-suites=flat", "--reporter-outfile=out"];
    Bun.spawnSync([process.execPath, "test", ...flags], { cwd, env });
    return parseReport(readFileSync(join(cwd, "out"), "utf8"));
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

test("the report of bun test gives the outcome of each test", () => {
  const source = `test("a <b>", () => {});
    test("c", () => expect("<skipped />").toBe(""));
    describe.skip("d", () => test("e", () => {}));`;
  expect(resultsOf(source)).toEqual([
    { file: "a.test.ts", name: "a <b>", outcome: "passed" },
    { file: "a.test.ts", name: "c", outcome: "failed" },
    { file: "a.test.ts", name: "d > e", outcome: "skipped" },
  ]);
});

test.each([
  ["a [needs promtool]", true],
  ["a [needs etcd, CAIRN_REFUSALS_OF_ETCD]", true],
  ["a [long]", true],
  ["a", true],
  ["a [needs CAIRN_REFUSALS_OF_ETCD]", false],
])("a complete run that skips %p fails: %p", (name, hasFailed) => {
  expect(summarize([{ file: "f", name, outcome: "skipped" }], true)).toMatchObject({ hasFailed });
});

test.each([
  [["-t", "a"], "1 passed, 0 failed, 1 skipped"],
  [["--test-name-pattern=a"], "1 passed, 0 failed, 1 skipped"],
  [["--timeout=1"], "1 passed, 1 failed, 1 skipped"],
])("with %j, a test that was left out counts as follows: %s", (flags, expected) => {
  const outcomes = Object.entries({ a: "passed", b: "skipped", "a [long]": "skipped" });
  const results = outcomes.map(([name, outcome]) => ({ file: "f", name, outcome }));
  expect(summarize(selectedResults(results, flags), false).lines.at(-1)).toEndWith(expected);
});

const MARKED_TESTS = `
  import * as marks from ${JSON.stringify(join(import.meta.dir, "../marks.ts"))};
  const { long, needs: requires } = marks;
  requires({ air: true }).test("a", () => {});
  long.test.concurrent.each([1, 2])("b %d", () => {});
  long.describe("c", () => requires({ water: false }).test("d", () => {}));
  requires("etcd").describe("e", () => { throw new Error("uses etcd"); });`;

test.each([
  [{ CI: "true" }, /^3 skipped as long.*\n1 skipped for lack of: etcd\.\n.*\n.* 1 passed, 0 f/],
  [{ CAIRN_SHARE: "1" }, /^2 skipped for lack of: etcd, water\.\n.*\n.* 3 passed, 0 f/],
])("with %j, long tests are counted apart from those that lack something", (env, expected) => {
  const results = resultsOf(MARKED_TESTS, { ...env, CAIRN_REFERENCE_DIR: "nowhere" });
  expect(summarize(results, false).lines.join("\n")).toMatch(expected);
});

test("a plain bun test gives every file the long timeout", () => {
  const directory = mkdtempSync(join(tmpdir(), "cairn-timeout-"));
  try {
    const files = ["a.test.ts", "b.test.ts"].map((name) => join(directory, name));
    for (const file of files) writeFileSync(file, 'test("waits", () => Bun.sleep(20));');
    // The flag stands in for Bun's default of five seconds.
    const command = [process.execPath, "test", "--timeout=1", ...files];
    const { stderr } = Bun.spawnSync(command, { cwd: repositoryDirectory, env: {} });
    expect(String(stderr)).toContain(" 2 pass");
  } finally {
    rmSync(directory, { recursive: true });
  }
});

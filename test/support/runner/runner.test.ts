import { expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { repositoryDirectory } from "../reference.ts";
import { skipReason } from "./intended-skips.ts";
import { findTestFiles, PHASES } from "./phases.ts";
import { parseReport } from "./report.ts";
import { SLOW_PATHS } from "./slow-files.ts";

test.each([
  ["src/raft/random-cluster.test.ts", "deterministic"],
  ["test/simulation/member-crash.test.ts", "deterministic"],
  ["src/cli/ctl/etcdctl-watch.test.ts", "processes"],
  ["build/executable.test.ts", "processes"],
  ["build/release/system-packages.test.ts", "processes"],
  ["test/soak/kill-loop.test.ts", "processes"],
])("%s runs only in the phase %s", (file, expected) => {
  const isIn = (phase) => findTestFiles(repositoryDirectory, phase, [file]).includes(file);
  expect(PHASES.filter(isIn)).toEqual([expected]);
});

test("every slow path exists", () => {
  expect(SLOW_PATHS.filter((path) => !existsSync(join(repositoryDirectory, path)))).toEqual([]);
});

test("the report of bun test gives the outcome of each test", () => {
  const cwd = mkdtempSync(join(tmpdir(), "cairn-report-"));
  try {
    const source = `test("a <b>", () => {});
      test("c", () => expect("<skipped />").toBe(""));
      describe.skip("d", () => test("e", () => {}));`;
    writeFileSync(join(cwd, "a.test.ts"), source);
    const flags = ["--reporter=junit", "--reporter-junit-suites=flat", "--reporter-outfile=out"];
    Bun.spawnSync([process.execPath, "test", ...flags], { cwd, env: {} });
    expect(parseReport(readFileSync(join(cwd, "out"), "utf8"))).toEqual([
      { file: "a.test.ts", name: "a <b>", outcome: "passed" },
      { file: "a.test.ts", name: "c", outcome: "failed" },
      { file: "a.test.ts", name: "d > e", outcome: "skipped" },
    ]);
  } finally {
    rmSync(cwd, { recursive: true });
  }
});

test("a complete run may not skip a test whose program is missing", () => {
  const name = "promtool accepts the rules and their tests";
  expect(skipReason({ file: "test/e2e/deploy/monitoring.test.ts", name })).toBeNull();
  const file = "test/e2e/cluster/cluster-refusals.test.ts";
  expect(skipReason({ file, name: "a cluster of cairn refuses > a stranger" })).toBeNull();
  expect(skipReason({ file, name: "a cluster of etcd refuses > a stranger" })).toBeString();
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

// Tests the verdict, plan, free-space check and clean-up of the disk benchmark. ../bench.test.ts
// runs the whole command.

import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cairnCommand } from "../../../../test/support/cairn-command.ts";
import { parseByteSize } from "../../../base/parse-byte-size.ts";
import { BunDisk } from "../../../io/bun/index.ts";
import { ExitError, FlagSet } from "../../args/index.ts";
import { LatencyRecorder } from "../report/latency-recorder.ts";
import { diskCommand } from "./disk-command.ts";
import { DiskJobs, memoryRefusal, type SeriesResult } from "./disk-jobs.ts";
import { diskPlan, seriesName } from "./disk-plan.ts";
import { decidingResult, histogramLines } from "./disk-report.ts";
import { runJob } from "./run-job.ts";
import { ScratchFiles, spaceRefusal } from "./scratch-files.ts";
import { verdictOf, verdictText } from "./verdict.ts";

let directory = "";
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "cairn-test-bench-"));
});
afterEach(() => rmSync(directory, { recursive: true }));

function flags(...args: string[]): FlagSet {
  const set = new FlagSet(diskCommand.flags!);
  expect(set.parse(args)).toBeNull();
  return set;
}

test("under 10 ms is good, over 25 ms bad, between borderline", () => {
  const verdicts = [0, 9.99, 10, 25, 25.01, 1e6].map(verdictOf);
  expect(verdicts).toEqual(["good", "good", "borderline", "borderline", "bad", "bad"]);
  expect(verdictText(31.4)).toBe(
    "Verdict: bad. The p99 fdatasync latency is 31.40 ms, over 25 ms: this disk is too slow for a member.",
  );
});

test("sizes are understood as people type them", () => {
  const sizes = ["4096", "64K", "64KiB", "1.5m", "2G", "8kb"].map(parseByteSize);
  expect(sizes).toEqual([4096, 65_536, 65_536, 1_572_864, 2_147_483_648, 8192]);
  for (const bad of ["", "-1", "x", "1X", "1.3", "64 K"]) expect(parseByteSize(bad)).toBeNull();
});

test("a plan divides its time between the series", () => {
  const plan = diskPlan(flags("--seconds", "3", "--size", "1M", "somewhere"));
  expect(plan).toMatchObject({ directory: "somewhere", fileBytes: 1_048_576, jobs: 1 });
  expect(plan.series.map(seriesName)).toEqual([
    "append 300 B + fdatasync, preallocated",
    "append 2300 B + fdatasync, preallocated",
    "append 16384 B + fdatasync, preallocated",
    "random 4096 B write + fdatasync",
    "random 4096 B read",
    "append 2300 B + fdatasync, growing",
  ]);
  expect(plan.series.map(({ durationMs }) => durationMs)).toEqual(new Array(6).fill(500));
  const one = diskPlan(flags("--block", "8K", "--jobs", "2"));
  expect(one.series.map(({ blockBytes }) => blockBytes)).toEqual([8192, 4096, 4096, 8192]);
});

test("flags that make no sense are refused", () => {
  const wrong = [
    ["a", "b"],
    ["--seconds", "0"],
    ["--seconds", "soon"],
    ["--size", "1K"],
    ["--size", "much"],
    ["--block", "0"],
    ["--block", "1M", "--size", "1M"],
    ["--jobs", "0"],
  ];
  for (const args of wrong) expect(() => diskPlan(flags(...args))).toThrow(ExitError);
});

test("half of the free space stays free", () => {
  expect(spaceRefusal(200, 100)).toBeNull();
  expect(spaceRefusal(200 * 1024 ** 2, 101 * 1024 ** 2)).toStartWith(
    "the test needs 101.0 MiB, which is more than half of the free space (200.0 MiB)",
  );
});

test("more jobs than fit into the memory limit are rejected before a file is created", async () => {
  expect([memoryRefusal(0, 64), memoryRefusal(1, 1), memoryRefusal(128 << 20, 23)]).toEqual([
    null,
    null,
    null,
  ]);
  expect(memoryRefusal(0, 64, 1 << 20)).toContain("has room for 23");
  using _ = spyOn(process, "constrainedMemory").mockReturnValue(128 << 20);
  const run = diskCommand.run({ disk: new BunDisk() }, flags(directory, "--size=64K", "--jobs=24"));
  await expect(run).rejects.toThrow("has room for 23");
});

test("every kind of series does its work on files that are gone afterwards", async () => {
  const fileBytes = 64 * 1024;
  const scratch = new ScratchFiles(new BunDisk(), directory, fileBytes);
  await scratch.make(2, () => false);
  expect(readdirSync(directory)).toHaveLength(2);
  expect(scratch.files.map((file) => file.sizeBytes())).toEqual([fileBytes, fileBytes]);
  const jobs = new DiskJobs();
  await jobs.start(2);
  const paths = scratch.files.map((file) => file.path);
  const kinds = ["append-prepared", "page-write", "page-read", "append-growing"] as const;
  for (const kind of kinds) {
    const series = { kind, blockBytes: 4096, durationMs: 20 };
    const result = await jobs.run(series, paths, fileBytes);
    expect(result.operations).toBeGreaterThan(0);
    expect(result.elapsedMs).toBeGreaterThanOrEqual(19);
    expect(result.writes.count).toBe(kind === "page-read" ? 0 : result.operations);
    for (const file of scratch.files) expect(file.sizeBytes()).toBeLessThanOrEqual(fileBytes);
  }
  jobs.close();
  scratch.remove();
  scratch.remove();
  expect(readdirSync(directory)).toEqual([]);
});

test("a file that has the name of a temporary file is neither overwritten nor removed", async () => {
  const existing = join(directory, `.cairn-bench-${process.pid}-0.tmp`);
  writeFileSync(existing, "kept");
  const scratch = new ScratchFiles(new BunDisk(), directory, 4096);
  await expect(scratch.make(1, () => false)).rejects.toMatchObject({ code: "EEXIST" });
  scratch.remove();
  expect(readFileSync(existing, "utf8")).toBe("kept");
});

test("a job syncs after each write", () => {
  const calls = [];
  const file = {
    writeAt: (_block, _start, _length, position) => calls.push(position),
    syncNow: () => calls.push("sync"),
  };
  const series = { kind: "append-allocated", blockBytes: 2300, durationMs: Infinity };
  runJob(file, { series, fileBytes: 5000, stop: new Int32Array(1), written: new Float64Array(1) });
  expect(calls).toEqual([0, "sync", 2300, "sync"]);
});

test("a stopped run prepares and measures no further", async () => {
  const scratch = new ScratchFiles(new BunDisk(), directory, 1 << 30);
  await scratch.make(1, () => true);
  expect(scratch.files[0]!.sizeBytes()).toBe(0);
  const series = { kind: "append-prepared", blockBytes: 300, durationMs: 60_000 } as const;
  const jobs = new DiskJobs();
  await jobs.start(1);
  jobs.stop();
  const result = await jobs.run(series, [scratch.files[0]!.path], 1 << 30);
  jobs.close();
  expect(result.operations).toBe(0);
  scratch.remove();
});

test("a job that fails stops the others", async () => {
  const scratch = new ScratchFiles(new BunDisk(), directory, 4096);
  await scratch.make(1, () => false);
  const jobs = new DiskJobs();
  await jobs.start(2);
  const paths = [scratch.files[0]!.path, join(directory, "missing")];
  const series = { kind: "append-prepared", blockBytes: 300, durationMs: Infinity } as const;
  await expect(jobs.run(series, paths, 4096)).rejects.toThrow("missing");
  jobs.close();
  scratch.remove();
});

const FIO = ["--rw=write", "--ioengine=sync", "--fdatasync=1", "--size=22m"];

test("with --rw, the options mean what they mean in fio", () => {
  const planOf = (...args) => diskPlan(flags(...FIO, ...args));
  expect(planOf("--directory=data", "--bs=2300", "--name=mytest", "--numjobs=3")).toMatchObject({
    name: "mytest",
    directory: "data",
    fileBytes: 22 << 20,
    jobs: 3,
    series: [{ kind: "append-allocated", blockBytes: 2300, durationMs: Infinity }],
  });
  expect(planOf("--size=1MiB")).toMatchObject({ fileBytes: 1e6, series: [{ blockBytes: 4096 }] });
  const limitMs = (text) => planOf(`--runtime=${text}`).series[0].durationMs;
  expect(["0", "30", "2m", "500ms"].map(limitMs)).toEqual([Infinity, 30_000, 120_000, 500]);
});

test("without --rw, fio's names are those of the usual settings", () => {
  const plan = diskPlan(flags("--size=1MiB", "--bs=8k", "--numjobs=2", "--runtime=1m"));
  expect(plan).toEqual(diskPlan(flags("--size=1M", "--block=8k", "--jobs=2", "--seconds=60")));
});

test.each([
  [[...FIO, "--rw=randwrite"], "use --rw=write"],
  [[...FIO, "--ioengine=libaio"], "use --ioengine=sync"],
  [[...FIO, "--fdatasync=0"], "use --fdatasync=1"],
  [["--rw=write", "--size=1m"], "use --fdatasync=1"],
  [["--rw=write", "--fdatasync=1"], "needs --size"],
  [[...FIO, "--size=1k"], "at least one block"],
  [[...FIO, "--runtime=soon"], "--runtime must be"],
  [[...FIO, "--numjobs=65"], "--numjobs must be"],
  [["--bs=1k", "--block=2k"], "use only one"],
  [["--directory=a", "b"], "one directory"],
])("%j is rejected with advice", (args, advice) => {
  expect(() => diskPlan(flags(...args))).toThrow(advice);
});

test("the command runs fio's job to its size, spares other files, and explains what it rejects", async () => {
  const bench = (...args) => Bun.$`${cairnCommand("bench")} disk ${args}`.quiet().nothrow();
  // fio would overwrite this file.
  const existing = join(directory, "mytest.0.0");
  writeFileSync(existing, "[job]");
  const job = [`--directory=${directory}`, "--size=8k", "--bs=2300", "--name=mytest"];
  const [run, option, jobFile] = await Promise.all([
    bench(...FIO, ...job, "--numjobs=2", "--json"),
    bench(...FIO, "--direct=1"),
    bench(existing),
  ]);
  expect(run.json()).toMatchObject({ name: "mytest", series: [{ latency: { count: 6 } }] });
  expect([readdirSync(directory), readFileSync(existing, "utf8")]).toEqual([
    ["mytest.0.0"],
    "[job]",
  ]);
  expect([option.exitCode, jobFile.exitCode]).toEqual([1, 1]);
  expect(`${option.stderr}`).toStartWith("Error: unknown flag: --direct; leave it out");
  expect(`${jobFile.stderr}`).toContain("instead of a job file, use options such as --rw=write");
});

function resultOf(kind: SeriesResult["series"]["kind"], blockBytes: number, ms: number) {
  const latencies = new LatencyRecorder();
  latencies.record(ms);
  const series = { kind, blockBytes, durationMs: 1 };
  return { series, elapsedMs: 1, operations: 1, latencies, writes: latencies };
}

test("the slowest append to a prepared file decides", () => {
  const results = [
    resultOf("append-prepared", 300, 5),
    resultOf("append-prepared", 2300, 12),
    resultOf("append-growing", 2300, 40),
  ];
  expect(decidingResult(results).series.blockBytes).toBe(2300);
});

test("the histogram runs from the fastest to the slowest in steps of 1, 2, 5", () => {
  const latencies = new LatencyRecorder();
  for (const ms of [0.15, 0.15, 0.15, 0.15, 3, 1500]) latencies.record(ms);
  const lines = histogramLines(latencies, "ascii");
  expect(lines[0]).toBe(`  <=  200 us [4] |${"#".repeat(40)}`);
  expect(lines).toContain(`  <=    5 ms [1] |${"#".repeat(10)}`);
  expect(lines).toContain("  <=   10 ms [0] |");
  expect(lines[lines.length - 1]).toBe(`  <=     2 s [1] |${"#".repeat(10)}`);
});

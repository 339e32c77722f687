/**
 * `cairn bench disk`: measures a disk with the writes of a member and judges whether the disk is
 * fast enough.
 */
import { boolFlag, type Command, ExitError, stringFlag } from "../../args/index.ts";
import { strictCommitLimitKib } from "../../runtime-setup.ts";
import { ASCII_FLAG, type BenchContext, styleOf } from "../context.ts";
import { badFlag, countFlag } from "../number-flags.ts";
import { INTERRUPTED_STATUS, superviseRun } from "../supervise-run.ts";
import { DiskJobs, memoryRefusal, type SeriesResult } from "./disk-jobs.ts";
import { type DiskPlan, diskPlan, seriesName } from "./disk-plan.ts";
import { type DiskReport, diskJson, diskReportText } from "./disk-report.ts";
import { adviceForFlag, FIO_EXAMPLE, FIO_FLAGS } from "./fio-options.ts";
import { diskFailureText, ScratchFiles, spaceBelow, spaceRefusal } from "./scratch-files.ts";

export const diskCommand: Command<BenchContext> = {
  name: "disk",
  usage: "[directory]",
  short: "Measures whether the disk that holds a directory is fast enough for a member",
  long:
    "Simulates a member's writes with temporary files in the directory (default: the current one), and reports\n" +
    "whether the disk is fast enough. A p99 fdatasync latency " +
    "below 10 ms is good, and above 25 ms is bad.\n" +
    "The exit status does not depend on the verdict, which scripts can read from `--json`.\n" +
    "If the command is killed, remove its files `.cairn-bench-*.tmp`.\n\n" +
    "It also takes the options of the fio command that is recommended for etcd:\n" +
    `\`${FIO_EXAMPLE}\`.\n` +
    "With `--rw`, they mean what they mean in fio, so the test ends when each job has written `--size` bytes.",
  flags: [
    stringFlag(
      "seconds",
      "duration of the test in seconds, not counting the time to prepare the files",
      "10",
    ),
    stringFlag("size", "size of each test file, such as 64M", "64M"),
    stringFlag("block", "size of each append in bytes (default: 300, 2300 and 16384)"),
    countFlag("jobs", "number of files to test concurrently, at most 64; each takes 4.5 MiB", 1),
    boolFlag("json", "print the report as JSON"),
    ASCII_FLAG,
    ...FIO_FLAGS,
  ],
  adviceForFlag,
  async run(context, flags) {
    const plan = diskPlan(flags);
    if (!context.disk.isDirectory(plan.directory)) {
      const advice = `; instead of a job file, use options such as ${FIO_EXAMPLE}`;
      badFlag(
        `${plan.directory} is not a directory${context.disk.exists(plan.directory) ? advice : "; create it first"}`,
      );
    }
    const space = spaceBelow(plan.directory);
    const refusal =
      spaceRefusal(space.freeBytes, plan.fileBytes * plan.jobs) ??
      memoryRefusal(process.constrainedMemory(), plan.jobs, strictCommitLimitKib());
    if (refusal !== null) badFlag(refusal);
    const isJson = flags.flag("json");
    const style = styleOf(context, flags);
    const results = await runAll({ ...context, style }, plan, isJson);
    const report: DiskReport = { plan, results, isMemory: space.isMemory };
    context.io.stdout.write(
      isJson ? `${JSON.stringify(diskJson(report))}\n` : diskReportText(report, style),
    );
  },
};

async function runAll(
  context: BenchContext,
  plan: DiskPlan,
  isQuiet: boolean,
): Promise<SeriesResult[]> {
  const scratch = new ScratchFiles(context.disk, plan.directory, plan.fileBytes);
  const results: SeriesResult[] = [];
  const beganMs = performance.now();
  const jobs = new DiskJobs();
  const totalMs = plan.series.reduce((sum, each) => sum + each.durationMs, 0);
  let measuringSinceMs = 0;
  let note = "preparing the file";
  const work = async () => {
    try {
      await jobs.start(plan.jobs);
      await scratch.make(plan.jobs, () => jobs.isStopped, !plan.isSinglePass);
      const paths = scratch.files.map((file) => file.path);
      measuringSinceMs = performance.now();
      for (const series of plan.series) {
        if (jobs.isStopped) break;
        note = seriesName(series);
        results.push(await jobs.run(series, paths, plan.fileBytes));
      }
    } catch (error) {
      throw new ExitError(1, diskFailureText(error));
    } finally {
      jobs.close();
      scratch.remove();
    }
  };
  await superviseRun(context, isQuiet, {
    stop: () => jobs.stop(),
    progress: () => ({
      fraction:
        measuringSinceMs === 0
          ? 0
          : Math.max(jobs.writtenFraction(), (performance.now() - measuringSinceMs) / totalMs),
      elapsedMs: performance.now() - beganMs,
      note,
    }),
    work,
    abandon: () => scratch.remove(),
  });
  if (jobs.isStopped)
    throw new ExitError(INTERRUPTED_STATUS, "interrupted; the test file was removed");
  return results;
}

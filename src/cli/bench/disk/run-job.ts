/** Runs one job of a series: it repeats write and fdatasync (or read) on its own file, and times each call. */
import type { DiskFile } from "../../../io/index.ts";
import { LatencyRecorder, type LatencySamples } from "../report/latency-recorder.ts";
import type { Series } from "./disk-plan.ts";
import { randomBytes } from "./scratch-files.ts";

export interface JobOrder {
  readonly series: Series;
  readonly path: string;
  readonly fileBytes: number;
  /** Shared memory with one number, which ends all jobs when it is not 0. */
  readonly stop: Int32Array;
  /** Shared memory with one number: the fraction of its file that the job has written. */
  readonly written: Float64Array;
}

export interface JobResult {
  readonly latencies: LatencySamples;
  readonly writes: LatencySamples;
}

/** Blocks its thread until the job is done. Throws DiskError. */
export function runJob(file: DiskFile, { series, fileBytes, stop, written }: JobOrder): JobResult {
  const { kind, blockBytes, durationMs } = series;
  const latencies = new LatencyRecorder();
  const writes = new LatencyRecorder();
  const block = randomBytes(blockBytes);
  const blockCount = Math.floor(fileBytes / blockBytes);
  const countMax = kind === "append-allocated" ? blockCount : Number.POSITIVE_INFINITY;
  const isRandom = kind === "page-write" || kind === "page-read";
  const endMs = performance.now() + durationMs;
  for (let count = 0; count < countMax && Atomics.load(stop, 0) === 0; count++) {
    const index = isRandom ? Math.floor(Math.random() * blockCount) : count % blockCount;
    // A preallocated file is overwritten from its start; a growing file is emptied first.
    if (index === 0 && kind === "append-growing") file.truncate(0);
    let beganMs = performance.now();
    if (kind === "page-read") file.readAt(block, 0, blockBytes, index * blockBytes);
    else {
      file.writeAt(block, 0, blockBytes, index * blockBytes);
      writes.record(performance.now() - beganMs);
      beganMs = performance.now();
      file.syncNow();
    }
    const nowMs = performance.now();
    latencies.record(nowMs - beganMs);
    written[0] = (count + 1) / countMax;
    // Even a very short series measures one operation.
    if (nowMs >= endMs) break;
  }
  return { latencies: latencies.samples(), writes: writes.samples() };
}

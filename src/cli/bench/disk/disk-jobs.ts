/**
 * The jobs of a disk run. As in fio, each has a thread that makes blocking calls and times them, so a latency never
 * includes a wait for the event loop or for another job.
 */
import { LatencyRecorder } from "../report/latency-recorder.ts";
import type { Series } from "./disk-plan.ts";
import type { JobOrder, JobResult } from "./run-job.ts";

/** An executable has only one entry point, and its `main.ts` loads the code of a job in any other thread. */
const THREAD_ENTRY = Bun.isStandaloneExecutable
  ? Bun.main
  : new URL("job-thread.ts", import.meta.url);

/** Measured memory of the process without jobs, and of the thread of a job. */
const PROCESS_BYTES = 24 << 20;
const THREAD_BYTES = 4.5 * 2 ** 20;
/** A strict commit limit also counts the memory that the runtime only reserves. */
const RESERVED_PER_USED_BYTE = 8;

/** Returns an error text if the system would kill the process for the memory of its threads. */
export function memoryRefusal(
  groupBytes: number,
  jobs: number,
  commitLimitKib: number | null = null,
): string | null {
  const limitBytes = Math.min(
    groupBytes || Infinity,
    ((commitLimitKib ?? Infinity) * 1024) / RESERVED_PER_USED_BYTE,
  );
  const jobsMax = Math.max(1, Math.floor((limitBytes - PROCESS_BYTES) / THREAD_BYTES));
  if (jobs <= jobsMax) return null;
  return `each job has a thread, and the memory limit has room for ${jobsMax} of them; choose fewer jobs`;
}

export interface SeriesResult {
  readonly series: Series;
  readonly elapsedMs: number;
  readonly operations: number;
  /** Latencies of fdatasync; of the reads in a series that reads. */
  readonly latencies: LatencyRecorder;
  /** Latencies of the writes before each fdatasync; empty in a series that reads. */
  readonly writes: LatencyRecorder;
}

export class DiskJobs {
  readonly #jobs: { worker: Worker; written: Float64Array }[] = [];
  readonly #stop = new Int32Array(new SharedArrayBuffer(4));

  get isStopped(): boolean {
    return Atomics.load(this.#stop, 0) !== 0;
  }

  /** Starts the threads, and waits until all are ready. */
  async start(count: number): Promise<void> {
    while (this.#jobs.length < count && !this.isStopped) {
      const worker = new Worker(THREAD_ENTRY, { smol: true });
      this.#jobs.push({ worker, written: new Float64Array(new SharedArrayBuffer(8)) });
      await nextMessage(worker);
    }
  }

  /** Runs a series in all jobs, each on its own file. If one fails, the others stop, and its error is thrown. */
  async run(series: Series, paths: readonly string[], fileBytes: number): Promise<SeriesResult> {
    const latencies = new LatencyRecorder();
    const writes = new LatencyRecorder();
    const beganMs = performance.now();
    let failure: string | undefined;
    const runs = this.#jobs.map(async ({ worker, written }, job) => {
      const path = paths[job]!;
      worker.postMessage({ series, path, fileBytes, stop: this.#stop, written } satisfies JobOrder);
      const result = await nextMessage<JobResult | string>(worker);
      if (typeof result === "string") {
        failure ??= result;
        this.stop();
      } else {
        latencies.add(result.latencies);
        writes.add(result.writes);
      }
    });
    await Promise.all(runs);
    if (failure !== undefined) throw new Error(failure);
    const elapsedMs = performance.now() - beganMs;
    return { series, elapsedMs, operations: latencies.count, latencies, writes };
  }

  /** Returns the progress of the slowest job in a series that ends with its file, and otherwise 0. */
  writtenFraction(): number {
    return Math.min(1, ...this.#jobs.map(({ written }) => written[0]!));
  }

  /** Ends each job after its current operation. */
  stop(): void {
    Atomics.store(this.#stop, 0, 1);
  }

  close(): void {
    for (const { worker } of this.#jobs) worker.terminate();
  }
}

function nextMessage<Message>(worker: Worker): Promise<Message> {
  return new Promise((resolve, reject) => {
    worker.onmessage = ({ data }) => resolve(data);
    worker.onerror = ({ message }) => reject(new Error(`the thread of a job failed: ${message}`));
  });
}

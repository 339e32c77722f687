/** A member in a thread of this program, which must be Bun: the executable's own code in a Worker. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { Worker } from "node:worker_threads";
import { clock } from "./clock.ts";
import { executablePath } from "./executable-path.ts";
import { argumentsOf, MemberRun, type RunOptions } from "./member-run.ts";
import { embeddedScript } from "./single-executable.ts";

/**
 * Returns the code for a Worker of this version of Bun, or null where a member needs a process of its own.
 */
export function threadCode(): string | null {
  if (embeddedScript() !== null) return null;
  const { bun } = process.versions;
  const path = join(dirname(executablePath()), `member-thread-${bun}.js`);
  return existsSync(path) ? path : null;
}

/** Time for which a Worker without a member waits for the next one. */
const IDLE_MS = 10_000;

/** Workers that have the code loaded and no member. */
const idle = new Set<Worker>();

function idleWorker(code: string): Worker {
  // With `new Worker`, Turbopack would compile every file of the package as a possible entry, and fail.
  const [worker = Reflect.construct(Worker, [code, { workerData: executablePath() }])] = idle;
  idle.delete(worker);
  worker.ref();
  return worker;
}

export class MemberThread extends MemberRun {
  readonly #worker: Worker;

  constructor(options: RunOptions, code: string) {
    super(options);
    const worker = idleWorker(code);
    this.#worker = worker;
    worker.on("message", (line: string | null) => {
      if (line !== null) return this.hear([line]);
      this.#release();
      this.hasEnded(0, null);
    });
    worker.on("error", (error: Error) => this.failed(error.message));
    worker.on("exit", (exitCode) => this.hasEnded(exitCode, null));
    worker.postMessage(argumentsOf(options.flags));
  }

  override end(): Promise<void> {
    return this.endBy(() => this.#worker.postMessage(null));
  }

  #release(): void {
    const worker = this.#worker;
    worker.removeAllListeners();
    worker.unref();
    idle.add(worker);
    const timer = clock.setTimer(IDLE_MS, () => {
      if (idle.delete(worker)) void worker.terminate();
    });
    timer.unref?.();
  }
}

/** Pauses and terminates a program with its descendants. A process group of its own would take the terminal from it. */
import { type ChildProcess, spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { type Clock, pause } from "../../io/index.ts";

/** Time between SIGTERM and SIGKILL. */
const GRACE_MS = 2000;
/** Maximum number of searches for descendants, because those of another user cannot be paused and may keep forking. */
const SEARCHES_MAX = 100;

export class ProcessTree {
  readonly #child: ChildProcess;
  /** Processes that were found since the last resume. One stays here even if its parent exits. */
  readonly #ids = new Set<number>();

  constructor(child: ChildProcess) {
    this.#child = child;
  }

  pause(): void {
    const { pid, exitCode, signalCode } = this.#child;
    const ids = this.#ids;
    if (pid !== undefined && exitCode === null && signalCode === null) ids.add(pid);
    // A process may start another one before it is paused.
    for (let searches = 0, count = 0; count < ids.size && searches < SEARCHES_MAX; searches++) {
      count = ids.size;
      this.#send("SIGSTOP");
      for (const [id, parent] of listProcesses()) if (ids.has(parent)) ids.add(id);
    }
  }

  resume(): void {
    this.#send("SIGCONT");
    this.#ids.clear();
  }

  async terminate(clock: Clock): Promise<void> {
    this.pause();
    this.#send("SIGTERM");
    this.#send("SIGCONT");
    await pause(clock, GRACE_MS);
    this.pause();
    this.#send("SIGKILL");
  }

  #send(signal: NodeJS.Signals): void {
    for (const id of this.#ids) {
      try {
        process.kill(id, signal);
      } catch {
        // The process has exited, or belongs to another user.
      }
    }
  }
}

/** Returns the ID of each process, with that of its parent. Linux images often lack `ps`. */
function listProcesses(): [id: number, parent: number][] {
  if (process.platform !== "linux") {
    const { stdout } = spawnSync("ps", ["-A", "-o", "pid=", "-o", "ppid="], { encoding: "utf8" });
    const rows = [...(stdout ?? "").matchAll(/(\d+) +(\d+)/g)];
    return rows.map(([, id, parent]) => [Number(id), Number(parent)]);
  }
  const names = readOr(() => readdirSync("/proc"), []).filter((name) => /^\d+$/.test(name));
  return names.map((name) => {
    const status = readOr(() => readFileSync(`/proc/${name}/status`, "utf8"), "");
    return [Number(name), Number(/^PPid:\s*(\d+)/m.exec(status)?.[1])];
  });
}

/** A process may exit at any time, and /proc may not be mounted. */
function readOr<Value>(read: () => Value, fallback: Value): Value {
  try {
    return read();
  } catch {
    return fallback;
  }
}

/** A control group of the kernel with a memory limit, of version 1 or 2, for one process. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = "/sys/fs/cgroup";

interface Files {
  readonly top: string;
  readonly limit: string;
  readonly peak: string;
  /** Has a line "oom_kill N". */
  readonly events: string;
}

/** Returns the version 1 group of this process. New groups go below it, so that its limit still applies. */
function ownGroup(): string {
  const groups = existsSync("/proc/self/cgroup") ? readFileSync("/proc/self/cgroup", "utf8") : "";
  const own = /^\d+:memory:(.*)$/m.exec(groups)?.[1] ?? "";
  // A container sees its own group as the root.
  return existsSync(join(ROOT, "memory", own)) ? own : "";
}

const VERSION_1: Files = {
  top: join(ROOT, "memory", ownGroup()),
  limit: "memory.limit_in_bytes",
  peak: "memory.max_usage_in_bytes",
  events: "memory.oom_control",
};
const VERSION_2: Files = {
  top: ROOT,
  limit: "memory.max",
  peak: "memory.peak",
  events: "memory.events",
};

export class ControlGroup {
  readonly #files = existsSync(VERSION_1.top) ? VERSION_1 : VERSION_2;
  readonly #path = join(this.#files.top, `cairn-test-${crypto.randomUUID()}`);
  /** Stands before a command that is to run in the group. */
  readonly join: readonly string[];

  constructor(limitBytes: number) {
    mkdirSync(this.#path);
    writeFileSync(join(this.#path, this.#files.limit), String(limitBytes));
    const enter = `echo $$ > ${join(this.#path, "cgroup.procs")} && exec "$@"`;
    this.join = ["sh", "-c", enter, "sh"];
  }

  processIds(): number[] {
    return this.#read("cgroup.procs").split("\n").filter(Boolean).map(Number);
  }

  /** Returns the memory that the kernel cannot drop. */
  anonymousBytes(): number {
    return Number(/^(?:total_rss|anon) (\d+)$/m.exec(this.#read("memory.stat"))?.[1]);
  }

  hasKilled(): boolean {
    const kills = /^oom_kill (\d+)$/m.exec(this.#read(this.#files.events))?.[1];
    return Number(kills) > 0;
  }

  /** The most since the last call, page cache included. Version 2 may count from the beginning. */
  takePeakBytes(): number {
    const bytes = Number(this.#read(this.#files.peak));
    if (this.#files === VERSION_1) writeFileSync(join(this.#path, this.#files.peak), "0");
    return bytes;
  }

  /** Call it when its process has ended. */
  remove(): void {
    rmdirSync(this.#path);
  }

  #read(name: string): string {
    return readFileSync(join(this.#path, name), "utf8");
  }
}

/** Returns whether this process may create control groups with a memory limit. */
export function hasControlGroups(): boolean {
  try {
    new ControlGroup(2 ** 30).remove();
    return true;
  } catch {
    return false;
  }
}

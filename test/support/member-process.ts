// One run of a server, cairn or etcd. Every test starts its members through this class, so that all of them get a
// clean environment, log to a file, and end with the test process at the latest.

import { closeSync, openSync, readFileSync } from "node:fs";
import { WAIT_MS } from "./limits.ts";
import { NO_METADATA_SERVICES } from "./no-metadata-services.ts";
import { holdLog } from "./runner/member-logs.ts";
import { until } from "./until.ts";

const LOG_TAIL_CHARACTERS = 4000;
const PROBE_TIMEOUT_MS = 10_000;

export interface ProcessOptions {
  readonly command: readonly string[];
  /** Working directory. */
  readonly directory: string;
  /** File to which the output is appended. */
  readonly logPath: string;
  /** Variables in addition to PATH. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
}

export interface ExitStatus {
  readonly code: number | null;
  readonly signal: string | number | null;
}

const running = new Set<MemberProcess>();
process.on("exit", () => {
  for (const member of running) member.signal("SIGKILL");
});

export class MemberProcess {
  readonly pid: number;
  readonly directory: string;
  /** Resolves with the exit code as a shell reports it. */
  readonly exited: Promise<number>;
  readonly ended: Promise<ExitStatus>;
  readonly #child: Bun.Subprocess;
  readonly #logPath: string;

  constructor({ command, directory, logPath, environment }: ProcessOptions) {
    const log = openSync(logPath, "a");
    holdLog(logPath);
    this.#child = Bun.spawn([...command], {
      cwd: directory,
      env: { PATH: process.env.PATH ?? "", ...NO_METADATA_SERVICES, ...environment },
      stdio: ["ignore", log, log],
    });
    closeSync(log);
    running.add(this);
    this.#logPath = logPath;
    this.directory = directory;
    this.pid = this.#child.pid;
    this.exited = this.#child.exited.finally(() => running.delete(this));
    this.ended = this.exited.then(() => this.exitStatus!);
  }

  /** Null while the process runs. */
  get exitStatus(): ExitStatus | null {
    const { exitCode: code, signalCode: signal } = this.#child;
    return code === null && signal === null ? null : { code, signal };
  }

  get isRunning(): boolean {
    return this.exitStatus === null;
  }

  log(): string {
    return readFileSync(this.#logPath, "utf8");
  }

  signal(name: NodeJS.Signals): void {
    if (this.isRunning) this.#child.kill(name);
  }

  /** Sends SIGTERM, and SIGKILL after the limit. Returns the exit code. */
  stop(limitMs = WAIT_MS): Promise<number> {
    const timer = setTimeout(() => this.signal("SIGKILL"), limitMs);
    this.signal("SIGTERM");
    return this.exited.finally(() => clearTimeout(timer));
  }

  async kill(): Promise<void> {
    this.signal("SIGKILL");
    await this.exited;
  }

  /** Waits for a condition. If the process exits or the wait times out, kills it and throws with the end of its log. */
  async waitFor(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    try {
      await until(async () => {
        const status = this.exitStatus;
        if (await condition()) return true;
        if (status !== null) throw new Error(`ended with code ${status.code ?? status.signal}`);
        return false;
      });
    } catch (error) {
      await this.kill();
      const tail = this.log().slice(-LOG_TAIL_CHARACTERS);
      throw new Error(`waiting for ${what}: ${error.message}\n${tail}`);
    }
  }

  waitForLog(pattern: RegExp): Promise<void> {
    return this.waitFor("a line in the log", () => pattern.test(this.log()));
  }
}

/** Returns the body of a successful response, or null. */
export async function probe(url: string, init: BunFetchRequestInit = {}): Promise<string | null> {
  try {
    const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS);
    const response = await fetch(url, { ...init, signal, keepalive: false });
    const text = await response.text();
    return response.ok ? text : null;
  } catch {
    return null;
  }
}

export async function isHealthy(url: string, tls?: BunFetchRequestInit["tls"]): Promise<boolean> {
  return (await probe(`${url}/health`, { tls }))?.includes('"health":"true"') === true;
}

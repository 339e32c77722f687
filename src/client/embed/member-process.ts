/** A member as a child process of this program. */
import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { EMBEDDING_VARIABLE, type Embedding } from "../../base/embedding.ts";
import { START_ENVIRONMENT } from "../../base/start-environment.ts";
import { executablePath } from "./executable-path.ts";
import type { Keeper } from "./keeper.ts";
import { readLines } from "./member-log.ts";
import { argumentsOf, MemberRun, type RunOptions } from "./member-run.ts";

export class MemberProcess extends MemberRun {
  readonly #child: ChildProcess;

  /** Without a keeper, the member outlives this program. */
  constructor(options: RunOptions, keeper: Keeper | null, embedding: Embedding = "started") {
    super(options);
    const child = spawn(executablePath(), ["server", ...argumentsOf(options.flags)], {
      argv0: "cairn", // in a release archive, the file has the name of another program
      // Ctrl-C signals the whole process group, but the program may need its member to shut down.
      detached: keeper?.isActive ?? true,
      cwd: keeper === null ? "/" : undefined,
      windowsHide: true,
      env: environment(embedding),
      stdio: ["ignore", "ignore", "pipe"],
    });
    this.#child = child;
    if (child.pid !== undefined) keeper?.add(child.pid);
    readLines(child.stderr, (lines) => this.hear(lines));
    child.on("error", (error) => {
      keeper?.remove(child.pid);
      this.failed(`the member could not be started: ${error.message}`);
    });
    child.on("close", (code, signal) => {
      keeper?.remove(child.pid);
      this.hasEnded(code, signal);
    });
  }

  get wasKilled(): boolean {
    return this.#child.signalCode !== null;
  }

  /** Lets the program exit while the member runs. */
  unref(): void {
    this.#child.unref();
    (this.#child.stderr as Partial<Socket>).unref?.();
  }

  /** Also closes the log, so that the member cannot block on it while this program is suspended. */
  disown(): void {
    this.unref();
    this.#child.stderr!.destroy();
  }

  send(signal: "SIGSTOP" | "SIGCONT" | "SIGTERM" | "SIGKILL"): void {
    this.#child.kill(signal);
  }

  override end(signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> {
    return this.endBy(() => this.send(signal));
  }
}

/** Settings in the environment are those of other members. */
function environment(embedding: Embedding): NodeJS.ProcessEnv {
  const own = Object.entries(process.env).filter(([name]) => !name.startsWith("ETCD_"));
  return { ...START_ENVIRONMENT, ...Object.fromEntries(own), [EMBEDDING_VARIABLE]: embedding };
}

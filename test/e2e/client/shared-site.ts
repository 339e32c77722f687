// A bucket with the programs and commands that share its store.
import { expect } from "bun:test";
import { cairnCommand } from "../../support/cairn-command.ts";
import { DrivenProgram } from "../../support/driven-program.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { runProgram } from "../../support/run-program.ts";
import { S3StandIn } from "../archive/s3-stand-in.ts";

export class SharedSite {
  #running = new AsyncDisposableStack();
  #project;
  bucket = this.#running.use(new S3StandIn());
  /** It is unique, so that a test can find its members' processes. */
  location = `s3://bucket/${crypto.randomUUID()}`;

  constructor(project) {
    this.#project = project;
  }

  start(options = {}, env = {}) {
    const program = new DrivenProgram(this.#project, { ...this.bucket.environment, ...env });
    return this.#running
      .use(program)
      .open(this.location, { shared: true, timeout: WAIT_MS, ...options });
  }

  attempt(role, ...words) {
    const cmd = [...cairnCommand(role), ...words];
    return runProgram({
      cmd,
      cwd: this.#project,
      environment: this.bucket.environment,
      limitMs: WAIT_MS,
    });
  }

  /** Returns the output of a command that must succeed. */
  async run(role, ...words) {
    const { code, stdout, stderr } = await this.attempt(role, ...words);
    expect(code, stdout + stderr).toBe(0);
    return stdout;
  }

  ctl(...words) {
    return this.run(
      "ctl",
      `--endpoints=${this.location}`,
      `--command-timeout=${WAIT_MS}ms`,
      ...words,
    );
  }

  [Symbol.asyncDispose]() {
    return this.#running.disposeAsync();
  }
}

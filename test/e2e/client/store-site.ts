// A temporary directory and a bucket, which `open` in this process and `cairn ctl` can both reach.
import { spyOn } from "bun:test";
import { cpSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { open } from "../../../src/client/embed/main.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { runProgram } from "../../support/run-program.ts";
import { S3StandIn } from "../archive/s3-stand-in.ts";

export const failureOf = (promise) => promise.then(String, (error) => error.message);
export const contentOf = async (kv) =>
  (await Array.fromAsync(kv.list(""), ({ key, value }) => `${key}=${value}`)).join();

export class StoreSite {
  #running = new AsyncDisposableStack();
  directory = realpathSync(mkdtempSync(`${tmpdir()}/cairn-site-`));
  bucket = this.#running.use(new S3StandIn());
  warn = this.#running.use(spyOn(console, "warn").mockImplementation(() => {}));

  constructor() {
    const before = { ...process.env };
    Object.assign(process.env, this.bucket.environment);
    this.#running.defer(() => {
      for (const name of Object.keys(this.bucket.environment)) delete process.env[name];
      Object.assign(process.env, before);
      rmSync(this.directory, { recursive: true, force: true });
    });
  }

  /** A name without a scheme stands for a directory of this site. */
  locate(name) {
    return name.includes("://") ? name : `${this.directory}/${name}`;
  }

  open(name, options) {
    return open(this.locate(name), { timeout: WAIT_MS, ...options });
  }

  /** Opens a store, writes the entries, and returns its content after it has closed the store. */
  async write(name, options, entries = {}) {
    await using kv = await this.open(name, options);
    await kv.putMany(Object.entries(entries));
    return await contentOf(kv);
  }

  copy(from, to) {
    cpSync(this.locate(from), this.locate(to), { recursive: true });
  }

  /** Returns the output of a command, whose words are separated by spaces, and then its exit status. */
  async cairn(line, environment = {}) {
    const { code, stdout, stderr } = await runProgram({
      cmd: [`${repositoryDirectory}/dist/cairn`, ...line.split(" ")],
      cwd: this.directory,
      environment: { ...this.bucket.environment, ...environment },
      limitMs: WAIT_MS,
    });
    return `${stderr}${stdout}exit ${code}`;
  }

  ctl(name, line, environment) {
    const flags = `--endpoints=${this.locate(name)} --command-timeout=${WAIT_MS}ms`;
    return this.cairn(`ctl ${flags} ${line}`, environment);
  }

  /** Runs the command that `text` has after `words`. */
  follow(text, words, more = "") {
    const [, line] = new RegExp(`${words}(?:\\w+=\\S* )*cairn ([^"\\n]*)`).exec(text);
    return this.cairn(`${line} --command-timeout=${WAIT_MS}ms ${more}`.trim());
  }

  [Symbol.asyncDispose]() {
    return this.#running.disposeAsync();
  }
}

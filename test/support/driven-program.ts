// A user's program that evaluates expressions on request, and that can be frozen or killed together with its member.
import { execFileSync, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { RUNTIME } from "./user-project.ts";

const CODE = `
  import { createInterface } from "node:readline";
  import { open } from "cairn-kv";
  globalThis.open = open;
  for await (const line of createInterface({ input: process.stdin })) {
    const [id, text] = JSON.parse(line);
    (0, eval)("(async () => " + text + ")()")
      .then((value) => ({ value }), (error) => ({ error: error.message, mayHaveHappened: error.mayHaveHappened }))
      .then((result) => console.log(JSON.stringify([id, result])));
  }
  process.exit();`;

/** Signals a process and its children, as a serverless platform does. */
export function signalFamily(parent, name) {
  const table = execFileSync("ps", ["-axo", "pid=,ppid="], { encoding: "utf8" });
  const rows = table.split("\n").map((row) => row.trim().split(/\s+/).map(Number));
  for (const [pid] of rows.filter((row) => row.includes(parent))) {
    try {
      process.kill(pid, name);
    } catch (error) {
      if (error.code !== "ESRCH") throw error;
    }
  }
}

export class DrivenProgram {
  errors = "";
  isUp = true;
  #child;
  #waiting = new Map();
  #count = 0;

  constructor(project, env) {
    const args = RUNTIME === "node" ? ["--input-type=module", "-e", CODE] : ["-e", CODE];
    this.#child = spawn(RUNTIME, args, { cwd: project, env: { ...process.env, ...env } });
    this.#child.stdin.on("error", () => {});
    this.#child.stderr.on("data", (text) => {
      this.errors += text;
    });
    createInterface(this.#child.stdout).on("line", (line) => {
      const [id, result] = JSON.parse(line);
      this.#waiting.get(id)(result);
      this.#waiting.delete(id);
    });
    this.#child.on("close", () => {
      this.isUp = false;
      for (const respond of this.#waiting.values()) respond({ error: `exited: ${this.errors}` });
    });
  }

  /** Makes the store available to later expressions as `kv`. */
  async open(location, options) {
    await this.run(`{ globalThis.kv = await open(...${JSON.stringify([location, options])}); }`);
    return this;
  }

  /** Resolves with `value`, or with `error` and `mayHaveHappened`. */
  async attempt(text) {
    if (!this.isUp) return { error: `exited: ${this.errors}` };
    this.#child.stdin.write(`${JSON.stringify([++this.#count, text])}\n`);
    return new Promise((respond) => this.#waiting.set(this.#count, respond));
  }

  async run(text) {
    const { value, error } = await this.attempt(text);
    if (error !== undefined) throw new Error(`${text}: ${error}`);
    return value;
  }

  signal(name) {
    if (!this.isUp) return;
    if (name === "SIGKILL") this.isUp = false;
    signalFamily(this.#child.pid, name);
  }

  [Symbol.dispose]() {
    this.signal("SIGKILL");
  }
}

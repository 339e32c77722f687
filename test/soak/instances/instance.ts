/** A process of the compiled binary, with the flags of deploy/cloud and a directory in place of the bucket. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../support/cluster/ports.ts";
import { MemberProcess } from "../../support/member-process.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { serverCommand } from "../../support/reference-etcd.ts";

/** Longer than a freeze, so that a resumed instance responds to requests that were sent during it. */
const REQUEST_MS_MAX = 90_000;
const SERVICE = readFileSync(join(repositoryDirectory, "deploy/cloud/cloud-run.yaml"), "utf8");
const COMMAND: string[] = Bun.YAML.parse(SERVICE).spec.template.spec.containers[0].command;

export class Instance {
  readonly name: string;
  readonly process: MemberProcess;
  /** Whether the script has sent it a signal that ends it. */
  isEnding = false;
  /** Whether it has responded to a request, even with an error. */
  hasResponded = false;
  /** Time at which the latest write that it has acknowledged was sent. */
  servedMs = 0;
  readonly #url: string;

  static async start(directory: string, name: string): Promise<Instance> {
    return new Instance(directory, name, `127.0.0.1:${await freePort()}`);
  }

  private constructor(directory: string, name: string, address: string) {
    this.name = name;
    this.#url = `http://${address}`;
    const flags = COMMAND.slice(1).map((flag) =>
      flag.replace(/gs:.*/, `file://${directory}/archive`).replace("0.0.0.0:2379", address),
    );
    this.process = new MemberProcess({
      command: [...serverCommand("cairn"), ...flags, "--listen-peer-urls="],
      directory,
      logPath: join(directory, `${name}.log`),
    });
  }

  get isUp(): boolean {
    return this.process.isRunning;
  }

  log(): string {
    return this.process.log();
  }

  /** Returns the body of a successful response, or null. */
  async request(method: string, path: string, body: string): Promise<string | null> {
    try {
      const signal = AbortSignal.timeout(REQUEST_MS_MAX);
      const response = await fetch(this.#url + path, { method, body, signal });
      const text = await response.text();
      this.hasResponded = true;
      return response.ok ? text : null;
    } catch {
      return null;
    }
  }
}

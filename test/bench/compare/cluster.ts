/**
 * One or three members of etcd or of cairn for the comparison, as child processes in a folder of their own. Load goes
 * to the leader. Whatever happens, the processes end with this one.
 */
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Target } from "../../../src/cli/bench/load/connection-set.ts";
import { type Authority, makeAuthority } from "../../support/certificates.ts";
import { MemberProcess } from "../../support/member-process.ts";
import { freePort, type MemberKind, serverCommand } from "../../support/reference-etcd.ts";

/** PEM texts, and the files in which members and child processes find them. */
export interface Certificates {
  readonly ca: string;
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

export interface ClusterOptions {
  /** A command that runs each member. */
  readonly wrapper?: readonly string[] | undefined;
  readonly quotaBytes?: number;
  /** Whether clients and peers must present a certificate. */
  readonly isMutualTls?: boolean | undefined;
}

const START_LIMIT_MS = 60_000;
const RETRY_LIMIT_MS = 300_000;
const POLL_MS = 20;
/** Clock ticks a second in /proc, on every Linux. */
const HERTZ = 100;
/** Room for every put of a run: neither program's quota is what is measured. */
export const QUOTA_BYTES = 8 * 2 ** 30;

async function retry<Value>(attempt: () => Promise<Value>): Promise<Value> {
  const endMs = performance.now() + RETRY_LIMIT_MS;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > endMs) throw error;
      await Bun.sleep(POLL_MS);
    }
  }
}

export async function writeCertificates(directory: string): Promise<Certificates> {
  const authority: Authority = await makeAuthority();
  const { cert, key } = await authority.issue("member");
  const file = async (name: string, text: string) => {
    const path = join(directory, name);
    await Bun.write(path, text);
    return path;
  };
  return {
    ca: authority.cert,
    caFile: await file("ca.pem", authority.cert),
    certFile: await file("member.pem", cert),
    keyFile: await file("member.key", key),
  };
}

export class Cluster {
  readonly kind: MemberKind;
  readonly directory: string;
  readonly certificates: Certificates | null;
  readonly #children: MemberProcess[] = [];
  readonly #launchers: (() => MemberProcess)[] = [];
  readonly #options: ClusterOptions;
  #ports: number[] = [];
  /** The value of --initial-cluster. */
  #initial = "";
  #leader = 0;

  private constructor(
    kind: MemberKind,
    directory: string,
    certificates: Certificates | null,
    options: ClusterOptions,
  ) {
    this.#options = options;
    this.kind = kind;
    this.directory = directory;
    this.certificates = certificates;
  }

  static async start(
    kind: MemberKind,
    members: number,
    directory: string,
    certificates: Certificates | null,
    options: ClusterOptions = {},
  ): Promise<Cluster> {
    const cluster = new Cluster(kind, directory, certificates, options);
    mkdirSync(directory, { recursive: true });
    try {
      await cluster.#start(members);
    } catch (failure) {
      await cluster.stop();
      throw failure;
    }
    return cluster;
  }

  /** host:port of the leader. */
  get endpoint(): string {
    return `127.0.0.1:${this.port}`;
  }

  get port(): number {
    return this.#ports[this.#leader]!;
  }

  get url(): string {
    return `${this.certificates === null ? "http" : "https"}://${this.endpoint}`;
  }

  get target(): Target {
    return { endpoints: [this.url], tls: this.#clientTls(), token: null, dialTimeoutMs: 30_000 };
  }

  /** Position of the leader in `urls` and `pids`. */
  get leader(): number {
    return this.#leader;
  }

  /** Client URLs of all members. */
  get urls(): string[] {
    const scheme = this.certificates === null ? "http" : "https";
    return this.#ports.map((port) => `${scheme}://127.0.0.1:${port}`);
  }

  /** The processes of all members. */
  get pids(): number[] {
    return this.#children.map(({ pid }) => pid);
  }

  /** CPU time of all members so far. */
  cpuMs(): number {
    let ticks = 0;
    for (const { pid } of this.#children) {
      const fields = readFileSync(`/proc/${pid}/stat`, "latin1").split(") ")[1]!.split(" ");
      ticks += Number(fields[11]) + Number(fields[12]);
    }
    return (ticks * 1000) / HERTZ;
  }

  /** Returns a numeric field of a file in /proc/PID for each member. */
  readProcesses(file: string, field: string): number[] {
    const pattern = new RegExp(`^${field}:\\s*(\\d+)`, "m");
    return this.pids.map((pid) =>
      Number(pattern.exec(readFileSync(`/proc/${pid}/${file}`, "latin1"))![1]),
    );
  }

  async revision(url: string = this.url): Promise<number> {
    const status = await this.#fetch(url, "/v3/maintenance/status", { method: "POST", body: "{}" });
    return Number((status.header as unknown as { revision: string }).revision);
  }

  async waitUntilHealthy(): Promise<void> {
    for (const url of this.urls) await retry(() => this.#fetch(url, "/health", {}));
  }

  /** Adds a learner, measures the time from its start until it has the latest revision, and removes it. */
  async measureCatchUpMs(): Promise<number> {
    const scheme = this.certificates === null ? "http" : "https";
    const client = `${scheme}://127.0.0.1:${await freePort()}`;
    const peer = `${scheme}://127.0.0.1:${await freePort()}`;
    const revision = await this.revision();
    const added = await retry(() =>
      this.post("/v3/cluster/member/add", { peerURLs: [peer], isLearner: true }),
    );
    const startMs = performance.now();
    const flags = [
      "--initial-cluster",
      `${this.#initial},learner=${peer}`,
      "--initial-cluster-state=existing",
    ];
    const learner = this.#spawn("learner", client, peer, flags);
    try {
      await retry(async () => {
        if ((await this.revision(client)) < revision)
          throw new Error("the learner has not caught up");
      });
      return performance.now() - startMs;
    } finally {
      learner.signal("SIGKILL");
      await learner.exited;
      const { ID } = added.member as unknown as { ID: string };
      await retry(() => this.post("/v3/cluster/member/remove", { ID }));
      rmSync(join(this.directory, "learner"), { recursive: true, force: true });
    }
  }

  /** A call through the JSON gateway of the leader, or of another member. */
  async post(path: string, body: object, token?: string): Promise<Record<string, string>> {
    return this.#fetch(this.url, path, {
      method: "POST",
      body: JSON.stringify(body),
      ...(token === undefined ? {} : { headers: { authorization: token } }),
    });
  }

  /** Ends a member if it is still running, starts it again, and waits until all members serve. */
  async restart(at: number, signal: "SIGKILL" | "SIGTERM" = "SIGKILL"): Promise<void> {
    this.#children[at]!.signal(signal);
    await this.#children[at]!.exited;
    this.#children[at] = this.#launchers[at]!();
    await this.findLeader();
  }

  async stop(): Promise<void> {
    for (const child of this.#children) child.signal("SIGKILL");
    await Promise.all(this.#children.map(({ exited }) => exited));
  }

  async #start(members: number): Promise<void> {
    const scheme = this.certificates === null ? "http" : "https";
    const names = Array.from({ length: members }, (_, at) => `m${at + 1}`);
    this.#ports = await Promise.all(names.map(freePort));
    const peers = (await Promise.all(names.map(freePort))).map(
      (port) => `${scheme}://127.0.0.1:${port}`,
    );
    this.#initial = names.map((each, i) => `${each}=${peers[i]}`).join();
    for (const [at, name] of names.entries()) {
      const client = `${scheme}://127.0.0.1:${this.#ports[at]}`;
      this.#launchers.push(() =>
        this.#spawn(name, client, peers[at]!, ["--initial-cluster", this.#initial]),
      );
      this.#children.push(this.#launchers[at]!());
    }
    await this.findLeader();
  }

  #spawn(
    name: string,
    client: string,
    peer: string,
    clusterFlags: readonly string[],
  ): MemberProcess {
    const { wrapper = [], quotaBytes = QUOTA_BYTES } = this.#options;
    const flags = [
      ...["--name", name, "--data-dir", join(this.directory, name), "--log-level", "error"],
      ...["--listen-client-urls", client, "--advertise-client-urls", client],
      ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
      ...["--quota-backend-bytes", String(quotaBytes), ...clusterFlags, ...this.#secureFlags()],
    ];
    return new MemberProcess({
      command: [...wrapper, ...serverCommand(this.kind), ...flags],
      directory: this.directory,
      logPath: join(this.directory, `${name}.log`),
      environment: process.env,
    });
  }

  #secureFlags(): string[] {
    if (this.certificates === null) return [];
    const { caFile, certFile, keyFile } = this.certificates;
    return [
      ...["--cert-file", certFile, "--key-file", keyFile, "--peer-trusted-ca-file", caFile],
      ...["--peer-cert-file", certFile, "--peer-key-file", keyFile],
      ...(this.#options.isMutualTls
        ? ["--trusted-ca-file", caFile, "--client-cert-auth", "--peer-client-cert-auth"]
        : []),
    ];
  }

  #clientTls(): Target["tls"] {
    if (this.certificates === null) return undefined;
    const { ca, certFile, keyFile } = this.certificates;
    if (!this.#options.isMutualTls) return { ca };
    return { ca, cert: readFileSync(certFile, "utf8"), key: readFileSync(keyFile, "utf8") };
  }

  /** Waits until every member serves and one of them leads. */
  async findLeader(): Promise<void> {
    const endMs = performance.now() + START_LIMIT_MS;
    const scheme = this.certificates === null ? "http" : "https";
    while (performance.now() < endMs) {
      if (this.#children.some(({ exitStatus }) => typeof exitStatus?.code === "number")) break;
      const states = this.#ports.map((port) =>
        this.#fetch(`${scheme}://127.0.0.1:${port}`, "/v3/maintenance/status", {
          method: "POST",
          body: "{}",
        }).catch(() => null),
      );
      const all = (await Promise.all(states)) as unknown as ({
        leader: string;
        header: { member_id: string };
      } | null)[];
      this.#leader = all.findIndex((state) => state?.leader === state?.header.member_id);
      if (!all.includes(null) && this.#leader >= 0) return;
      await Bun.sleep(POLL_MS);
    }
    const log = readFileSync(join(this.directory, "m1.log"), "utf8").slice(-2000);
    throw new Error(`${this.kind} does not serve:\n${log}`);
  }

  async #fetch(url: string, path: string, options: RequestInit): Promise<Record<string, string>> {
    const tls = this.certificates === null ? {} : { tls: this.#clientTls() };
    const answer = await fetch(url + path, { ...options, ...tls, timeout: false });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${path}: ${text}`);
    return JSON.parse(text);
  }
}

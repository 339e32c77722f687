/**
 * One or three members of etcd or of cairn for the comparison, as child processes in a folder of their own. Load goes
 * to the leader. Whatever happens, the processes end with this one.
 */
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Target } from "../../../src/cli/bench/load/connection-set.ts";
import { type Authority, makeAuthority } from "../../support/certificates.ts";
import type { SmallDisk } from "../../support/cluster/small-disk.ts";
import { MemberProcess } from "../../support/member-process.ts";
import { freePort, type MemberKind, serverCommand } from "../../support/reference-etcd.ts";

/** PEM texts, and the files in which members and child processes find them. */
export interface Certificates {
  readonly ca: string;
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/** The surroundings of one member. The addresses are those of loopback by default. */
export interface Host {
  readonly clientAddress?: string;
  readonly peerAddress?: string;
  /** A command that runs the member on this host. */
  readonly wrapper: readonly string[];
  /** The file system of the member's data, if it has its own. */
  readonly volume?: SmallDisk;
  remove(): void;
}

export interface ClusterOptions {
  readonly Host?: new (at: number, dataDirectory: string) => Host;
  readonly flags?: readonly string[];
  /** The server's command, if it is not the usual one of its kind. */
  readonly command?: readonly string[] | undefined;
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

export async function retry<Value>(attempt: () => Promise<Value>): Promise<Value> {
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

function nameOf(at: number): string {
  return `m${at + 1}`;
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

export class Cluster<OwnHost extends Host = Host> {
  readonly hosts: OwnHost[] = [];
  readonly kind: MemberKind;
  readonly directory: string;
  readonly certificates: Certificates | null;
  readonly #children: MemberProcess[] = [];
  readonly #launchers: (() => MemberProcess)[] = [];
  readonly #options: ClusterOptions;
  /** Client URLs of all members. */
  readonly urls: string[] = [];
  /** The URL for HTTP of each member that has a separate one, by its client URL. */
  readonly #httpUrls = new Map<string, string>();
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
    if (options.Host) process.prependListener("exit", cluster.removeHosts);
    try {
      await cluster.#start(members);
    } catch (failure) {
      await cluster.stop();
      cluster.removeHosts();
      throw failure;
    }
    return cluster;
  }

  /** host:port of the leader. */
  get endpoint(): string {
    return new URL(this.url).host;
  }

  get port(): number {
    return Number(new URL(this.url).port);
  }

  get url(): string {
    return this.urls[this.#leader]!;
  }

  get target(): Target {
    return { endpoints: [this.url], tls: this.#clientTls(), token: null, dialTimeoutMs: 30_000 };
  }

  /** Returns the URL at which the member with this client URL serves metrics, health checks and the gateway. */
  httpUrlOf(url: string): string {
    return this.#httpUrls.get(url) ?? url;
  }

  /** Position of the leader in `urls` and `pids`. */
  get leader(): number {
    return this.#leader;
  }

  /** Returns the host at a position in `urls`. The position after the last one is that of a learner. */
  hostOf(at: number): OwnHost {
    const { Host } = this.#options;
    if (Host !== undefined)
      this.hosts[at] ??= new Host(at, join(this.directory, nameOf(at))) as OwnHost;
    return this.hosts[at]!;
  }

  /** Returns the member at a position, as the catalog of faults needs it. */
  memberAt(at: number) {
    const host = this.hostOf(at);
    return { pid: this.#children[at]?.pid, host, disk: host?.volume };
  }

  get members() {
    return this.urls.map((_, at) => this.memberAt(at));
  }

  readonly removeHosts = (): void => {
    process.off("exit", this.removeHosts);
    for (const child of this.#children) child.signal("SIGKILL");
    for (const host of this.hosts.splice(0)) host.remove();
  };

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

  /**
   * Adds a learner, measures the time from its start until it lags by at most `lagRevisions`, and removes it. Returns
   * Infinity if the learner is still behind after five minutes.
   */
  async measureCatchUpMs(lagRevisions = 0): Promise<number> {
    const at = this.urls.length;
    const { client, peer } = await this.#newUrls(at);
    const added = await retry(() =>
      this.post("/v3/cluster/member/add", { peerURLs: [peer], isLearner: true }),
    );
    const startMs = performance.now();
    const flags = [
      "--initial-cluster",
      `${this.#initial},${nameOf(at)}=${peer}`,
      "--initial-cluster-state=existing",
    ];
    const learner = this.#spawn(at, client, peer, flags);
    try {
      await retry(async () => {
        if ((await this.revision(client)) < (await this.revision()) - lagRevisions)
          throw new Error("the learner has not caught up");
      });
      return performance.now() - startMs;
    } catch (failure) {
      if (learner.exitStatus) throw failure;
      return Infinity;
    } finally {
      learner.signal("SIGKILL");
      await learner.exited;
      const { ID } = added.member as unknown as { ID: string };
      await retry(() => this.post("/v3/cluster/member/remove", { ID }));
      rmSync(join(this.directory, nameOf(at)), { recursive: true, force: true });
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
    await this.respawn(at, signal);
    await this.findLeader();
  }

  /** Like `restart`, but sends no request, and so does not wait until the member serves. */
  async respawn(at: number, signal: "SIGKILL" | "SIGTERM" = "SIGKILL"): Promise<void> {
    this.#children[at]!.signal(signal);
    await this.#children[at]!.exited;
    this.#children[at] = this.#launchers[at]!();
  }

  /** Stops the leader last, so that it does not wait for a successor that is stopping too. */
  async stop(signal: "SIGKILL" | "SIGTERM" = "SIGKILL"): Promise<void> {
    const leader = this.#children[this.#leader];
    for (const child of this.#children.toSorted(
      (a, b) => Number(a === leader) - Number(b === leader),
    )) {
      child.signal(signal);
      await child.exited;
    }
  }

  /** Starts the members, none of which may be running. */
  async startAll(): Promise<void> {
    for (const [at, launch] of this.#launchers.entries()) this.#children[at] = launch();
    await this.findLeader();
  }

  async #start(members: number): Promise<void> {
    const all = await Promise.all(Array.from({ length: members }, (_, at) => this.#newUrls(at)));
    this.#initial = all.map(({ peer }, at) => `${nameOf(at)}=${peer}`).join();
    for (const [at, { client, peer }] of all.entries()) {
      this.urls.push(client);
      this.#launchers.push(() =>
        this.#spawn(at, client, peer, ["--initial-cluster", this.#initial]),
      );
    }
    await this.startAll();
  }

  async #newUrls(at: number): Promise<{ client: string; peer: string }> {
    const scheme = this.certificates === null ? "http" : "https";
    const urlAt = async (address = "127.0.0.1") => `${scheme}://${address}:${await freePort()}`;
    const host = this.hostOf(at);
    const client = await urlAt(host?.clientAddress);
    // If one TLS port serves both protocols, etcd passes gRPC through Go's HTTP server, which is much slower.
    if (this.kind === "etcd" && this.certificates !== null)
      this.#httpUrls.set(client, await urlAt(host?.clientAddress));
    return { client, peer: await urlAt(host?.peerAddress) };
  }

  #spawn(at: number, client: string, peer: string, clusterFlags: readonly string[]): MemberProcess {
    const name = nameOf(at);
    const { wrapper = this.hosts[at]?.wrapper ?? [], quotaBytes = QUOTA_BYTES } = this.#options;
    const flags = [
      ...["--name", name, "--data-dir", join(this.directory, name), "--log-level", "error"],
      ...["--listen-client-urls", client, "--advertise-client-urls", client],
      ...(this.#httpUrls.has(client) ? ["--listen-client-http-urls", this.httpUrlOf(client)] : []),
      ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
      ...["--quota-backend-bytes", String(quotaBytes), ...clusterFlags, ...this.#secureFlags()],
      ...(this.#options.flags ?? []),
    ];
    return new MemberProcess({
      command: [...wrapper, ...(this.#options.command ?? serverCommand(this.kind)), ...flags],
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
    while (performance.now() < endMs) {
      if (this.#children.some(({ exitStatus }) => typeof exitStatus?.code === "number")) break;
      const states = this.urls.map((url) =>
        this.#fetch(url, "/v3/maintenance/status", {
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
    // etcd accepts connections while it starts, but does not respond until it has caught up.
    const signal = AbortSignal.timeout(RETRY_LIMIT_MS);
    const answer = await fetch(this.httpUrlOf(url) + path, {
      ...options,
      ...tls,
      signal,
      timeout: false,
    });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${path}: ${text}`);
    return JSON.parse(text);
  }
}

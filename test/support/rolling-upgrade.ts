// A cluster whose members are replaced one after the other by another version, while a client writes and users are
// on. After each step all members must run, agree on their hashes, and refuse whoever has no login; no acknowledged
// write may be missing.

import { Client } from "../../src/client/index.ts";
import { BunClock } from "../../src/io/bun/index.ts";
import type { ClusterMember } from "./cluster/cluster-member.ts";
import { ClusterProcesses } from "./cluster/cluster-processes.ts";
import { WriteProbe } from "./cluster/write-probe.ts";
import { WAIT_MS } from "./limits.ts";

const WRITE_INTERVAL_MS = 10;
const CORRUPTION_LINE = /"level":"(warn|error|fatal)".*(corrupt|diverge|lost a write).*/;
const ROOT = { name: "root", password: "root-pw" };

/** What failed, or null. */
export type Tell = (what: string, problem: string | null) => void;

export class RollingUpgrade {
  readonly cluster: ClusterProcesses;
  /** False where the first version has no users. */
  readonly hasUsers: boolean;
  readonly #client: Client;
  readonly #probe: WriteProbe;
  readonly #firstRevision: number;

  private constructor(
    cluster: ClusterProcesses,
    client: Client,
    hasUsers: boolean,
    revision: number,
  ) {
    this.cluster = cluster;
    this.hasUsers = hasUsers;
    this.#client = client;
    this.#firstRevision = revision;
    const value = Buffer.from("v");
    this.#probe = new WriteProbe(WRITE_INTERVAL_MS, (key) =>
      client.kv.put({ key: Buffer.from(key), value }, { timeoutMs: WAIT_MS }).then(
        () => null,
        (failure: { code: number; message: string }) => `${failure.code} ${failure.message}`,
      ),
    );
    this.#probe.start();
  }

  /** Starts three members with a command such as [program, "server"], and the writes. */
  static async start(
    command: readonly string[],
    flags: readonly string[] = [],
  ): Promise<RollingUpgrade> {
    const cluster = await ClusterProcesses.start({ command, size: 3, flags });
    const endpoints = cluster.members.map(({ endpoint }) => endpoint);
    // The dial timeout also limits a login.
    const options = { clock: new BunClock(), endpoints, dialTimeoutMs: WAIT_MS };
    const hasUsers = await addRoot(new Client(options));
    const user = hasUsers ? { user: ROOT.name, password: ROOT.password } : {};
    const client = new Client({ ...options, ...user });
    await client.logIn();
    const { header } = await client.kv.range({ key: Buffer.from("k") });
    return new RollingUpgrade(cluster, client, hasUsers, header?.revision ?? 0);
  }

  /** Stops a member in good order and starts it with another version. */
  async replace(member: ClusterMember, command: readonly string[], tell: Tell): Promise<void> {
    await member.terminate();
    member.command = command;
    this.cluster.restart(member);
    await this.cluster.waitHealthy();
    tell(`${member.name}: equal hashes`, await this.#differentHashes());
    if (this.hasUsers) tell(`${member.name}: a read without a login`, await this.#openRead());
  }

  /** Waits until each member has scrubbed its files, if its version does that. None may have reported corruption. */
  async checkFiles(tell: Tell): Promise<void> {
    for (const member of this.cluster.members) {
      const report = (): string | null => CORRUPTION_LINE.exec(member.log())?.[0] ?? null;
      await this.cluster.wait(`the scrub of ${member.name}`, async () => {
        const metrics = await (await fetch(`http://${member.endpoint}/metrics`)).text();
        return report() !== null || !metrics.includes("\ncairn_scrub_passes_total 0\n");
      });
      tell(`${member.name}: intact files`, report());
    }
  }

  /** Ends the writes and looks for those that were acknowledged. */
  async finish(tell: Tell): Promise<void> {
    this.#probe.stop();
    await this.#probe.settle(WAIT_MS);
    const { writes } = this.#probe;
    const errors = writes.flatMap(({ error }) => error ?? []);
    const failed = errors.length === 0 ? null : `${errors.length} failed: ${errors[0]}`;
    tell(`${writes.length} writes`, writes.length === 0 ? "none was tried" : failed);
    const { header } = await this.#client.kv.range({ key: Buffer.from("k") });
    const kept = (header?.revision ?? 0) - this.#firstRevision;
    const missing = writes.length - errors.length - kept;
    tell("every acknowledged write", missing > 0 ? `${missing} are missing` : null);
  }

  async remove(): Promise<void> {
    this.#probe.stop();
    this.#client.close();
    await this.cluster.remove();
  }

  async #differentHashes(): Promise<string | null> {
    const { header } = await this.#client.kv.range({ key: Buffer.from("k") });
    const revision = header?.revision ?? 0;
    const hashes = new Set<number>();
    for (const { endpoint } of this.cluster.members) {
      const one = this.#client.only(endpoint);
      try {
        await one.logIn();
        // Afterwards the member has applied what the others had.
        await one.kv.range({ key: Buffer.from("k") });
        hashes.add((await one.maintenance.hashKV({ revision })).hash);
      } finally {
        one.close();
      }
    }
    return hashes.size === 1 ? null : [...hashes].join(" and ");
  }

  async #openRead(): Promise<string | null> {
    for (const { endpoint, name } of this.cluster.members) {
      const response = await fetch(`http://${endpoint}/v3/kv/range`, {
        method: "POST",
        body: JSON.stringify({ key: btoa("k") }),
      });
      if (response.ok) return `${name} answers it: ${await response.text()}`;
      await response.text();
    }
    return null;
  }
}

/** False where the version does not have users. */
async function addRoot(client: Client): Promise<boolean> {
  try {
    await client.auth.userAdd({ ...ROOT });
    await client.auth.userGrantRole({ user: ROOT.name, role: "root" });
    await client.auth.authEnable({});
    return true;
  } catch (error) {
    if ((error as { code?: number }).code === UNIMPLEMENTED) return false;
    throw error;
  } finally {
    client.close();
  }
}

const UNIMPLEMENTED = 12;

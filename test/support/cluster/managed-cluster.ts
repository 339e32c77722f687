// A self-managed cluster of real processes on loopback, with clients that remember every acknowledged write.
// All members get the same flags on every start.

import { join } from "node:path";
import { cairnCommand } from "../cairn-command.ts";
import { NO_METADATA_SERVICES } from "../no-metadata-services.ts";
import type { ClusterMember } from "./cluster-member.ts";
import { ClusterProcesses, defaultTiming } from "./cluster-processes.ts";
import { freePort, releasePort } from "./ports.ts";

const MACHINE_COUNT = 5;
const FOUNDER_COUNT = 3;
const WRITER_COUNT = 4;
const WRITE_PAUSE_MS = 20;
const REQUEST_TIMEOUT_MS = 10_000;

export class ManagedCluster {
  readonly processes: ClusterProcesses;
  /** Keys of the acknowledged writes, by revision. */
  readonly writes = new Map<string, string>();
  readonly clusterIds = new Set<string>();
  /** Revisions that were acknowledged for two writes. */
  readonly conflicts: string[] = [];
  flags: string[] = ["--self-managed"];
  readonly #probePorts = new Map<ClusterMember, number>();
  #writers: Promise<void>[] = [];
  #isWriting = false;
  #writeCount = 0;

  private constructor(electionMs: number) {
    const command = cairnCommand("server");
    this.processes = new ClusterProcesses({ command, size: MACHINE_COUNT, electionMs });
  }

  /** Prepares the machines, and starts nothing. */
  static async create({
    hasArchive = false,
    electionMs = defaultTiming.electionMs,
  } = {}): Promise<ManagedCluster> {
    const cluster = new ManagedCluster(electionMs);
    for (let at = 0; at < MACHINE_COUNT; at++) {
      cluster.#probePorts.set(await cluster.processes.make(), await freePort());
    }
    if (hasArchive) cluster.flags.push(`--archive=${cluster.archive}`);
    return cluster;
  }

  get archive(): string {
    return `file://${join(this.processes.directory, "archive")}`;
  }

  get members(): readonly ClusterMember[] {
    return this.processes.members;
  }

  get founders(): readonly ClusterMember[] {
    return this.members.slice(0, FOUNDER_COUNT);
  }

  start(...members: readonly ClusterMember[]): void {
    for (const member of members.filter(({ isRunning }) => !isRunning)) {
      const probes = `--listen-metrics-urls=http://127.0.0.1:${this.#probePorts.get(member)}`;
      member.spawn([...this.processes.flagsOf("new", this.founders), probes, ...this.flags]);
    }
  }

  /** Returns the status and the text of a probe; status 0 if there is no response. */
  async probe(member: ClusterMember, path = "/readyz"): Promise<{ status: number; text: string }> {
    try {
      const response = await fetch(`http://127.0.0.1:${this.#probePorts.get(member)}${path}`, {
        signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
        keepalive: false,
      });
      return { status: response.status, text: await response.text() };
    } catch {
      return { status: 0, text: "" };
    }
  }

  async waitUntilReady(...members: readonly ClusterMember[]): Promise<void> {
    for (const member of members) {
      await this.processes.wait(`readiness of ${member.name}`, async () => {
        if (!member.isRunning) throw new Error(`${member.name} has ended\n${member.logTail()}`);
        return (await this.probe(member)).status === 200 && (await member.isHealthy());
      });
    }
  }

  /** Waits until a member without data says that it waits for this. */
  async waitForReason(member: ClusterMember, reason: string): Promise<void> {
    const isWaiting = async () => (await this.probe(member)).text.includes(reason);
    await this.processes.wait(`"${reason}" from ${member.name}`, isWaiting);
  }

  /** Runs `cairn ctl` against a member, or `cairn util`. */
  async run(role: "ctl" | "util", words: readonly string[], member = this.members[0]!) {
    const endpoints = role === "ctl" ? [`--endpoints=${member.endpoint}`] : [];
    const child = Bun.spawn([...cairnCommand(role), ...endpoints, ...words], {
      env: NO_METADATA_SERVICES,
      stderr: "pipe",
    });
    const texts = await Promise.all([child.stdout.text(), child.stderr.text()]);
    return { code: await child.exited, text: texts.join("") };
  }

  /** Runs the command until it succeeds, because a request can fail while the leader changes. */
  async resize(size: number, ...flags: readonly string[]): Promise<void> {
    await this.processes.wait(`the size of ${size}`, async () => {
      const words = ["cluster", "resize", String(size), "--wait-timeout=20s", ...flags];
      return (await this.run("ctl", words)).code === 0;
    });
  }

  startLoad(): void {
    this.#isWriting = true;
    this.#writers = Array.from({ length: WRITER_COUNT }, async (_, first) => {
      for (let turn = first; this.#isWriting; turn++) {
        await this.write(this.members[turn % MACHINE_COUNT]!);
        await Bun.sleep(WRITE_PAUSE_MS);
      }
    });
  }

  async stopLoad(): Promise<void> {
    this.#isWriting = false;
    await Promise.all(this.#writers);
  }

  /** Returns whether the write was acknowledged. */
  async write(member: ClusterMember): Promise<boolean> {
    const key = `k${++this.#writeCount}`;
    const response = await post(member, "put", { key: btoa(key), value: btoa("v") });
    if (response === null) return false;
    const { revision, cluster_id } = response.header;
    this.clusterIds.add(cluster_id);
    if (this.writes.has(revision)) this.conflicts.push(revision);
    this.writes.set(revision, key);
    return true;
  }

  /** Returns the acknowledged writes that a member lacks. */
  async lostWrites(member: ClusterMember): Promise<string[]> {
    const acknowledged = [...this.writes.values()];
    let response = null;
    await this.processes.wait(`the keys of ${member.name}`, async () => {
      response = await post(member, "range", {
        key: btoa("k"),
        range_end: btoa("l"),
        keys_only: true,
      });
      return response !== null;
    });
    const keys = new Set((response!.kvs ?? []).map(({ key }) => atob(key)));
    return acknowledged.filter((key) => !keys.has(key));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.remove();
  }

  async remove(keepsFiles = false): Promise<void> {
    this.#isWriting = false;
    await this.processes.remove(keepsFiles);
    await this.stopLoad();
    for (const port of this.#probePorts.values()) releasePort(port);
  }
}

async function post(member: ClusterMember, method: string, body: object) {
  if (!member.isRunning) return null;
  try {
    const response = await fetch(`http://${member.endpoint}/v3/kv/${method}`, {
      method: "POST",
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    });
    return response.ok ? await response.json() : null;
  } catch {
    return null;
  }
}

// One member of a cluster of real processes: its ports, its directory, its process, and what can be done to it.
// Made by ClusterProcesses, which knows the others.
//
// Invariants: a signal goes to the process this object started, by its id; every wait ends by a condition or by its
// time limit; the log of all runs of the member is one file beside its data.

import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { GrpcClient, method } from "../../conformance/differential/grpc-client.ts";
import type { JsonObject } from "../../conformance/differential/plain.ts";
import type { NetworkHost } from "../faults/network-host.ts";
import { WAIT_MS } from "../limits.ts";
import { type ExitStatus, isHealthy, MemberProcess } from "../member-process.ts";
import type { SmallDisk } from "./small-disk.ts";

const logTailCharacters = 3000;
const statusMilliseconds = 5000;

export interface MemberPlace {
  readonly name: string;
  readonly directory: string;
  readonly clientPort: number;
  readonly peerPort: number;
  /** What the others dial: the proxy's port, or the peer port itself. */
  readonly advertisedPort: number;
  /** The member runs on loopback by default. */
  readonly host?: NetworkHost | undefined;
  /** The file system of the data directory, if that has its own. */
  readonly disk?: SmallDisk | null;
}

export interface MemberStatus {
  readonly memberId: string;
  readonly leaderId: string;
  readonly term: number;
  readonly revision: number;
  readonly appliedIndex: number;
}

export class ClusterMember {
  readonly place: MemberPlace;
  /** Program and first words of the next start: another version, for instance. */
  command: readonly string[];
  #child: MemberProcess | null = null;
  #paused = false;
  #client: GrpcClient | null = null;

  constructor(place: MemberPlace, command: readonly string[]) {
    this.place = place;
    this.command = command;
  }

  get name(): string {
    return this.place.name;
  }

  get host(): NetworkHost | undefined {
    return this.place.host;
  }

  get disk(): SmallDisk | null {
    return this.place.disk ?? null;
  }

  get endpoint(): string {
    return `${this.host?.clientAddress ?? "127.0.0.1"}:${this.place.clientPort}`;
  }

  get advertisedPeerUrl(): string {
    return this.#peerUrl(this.place.advertisedPort);
  }

  #peerUrl(port: number): string {
    return `http://${this.host?.peerAddress ?? "127.0.0.1"}:${port}`;
  }

  get dataDirectory(): string {
    return join(this.place.directory, "data");
  }

  get logPath(): string {
    return join(this.place.directory, "server.log");
  }

  /** null while no process runs. */
  get pid(): number | null {
    return this.#child?.isRunning ? this.#child.pid : null;
  }

  get isRunning(): boolean {
    return this.pid !== null;
  }

  get isPaused(): boolean {
    return this.#paused;
  }

  /** Of the last process: its code, or null with the signal's name. */
  get ended(): ExitStatus | null {
    return this.#child?.exitStatus ?? null;
  }

  /** For calls of tests and faults, never for recorded load. */
  get client(): GrpcClient {
    this.#client ??= memberClient(this.endpoint);
    return this.#client;
  }

  spawn(flags: readonly string[]): void {
    if (this.isRunning) throw new Error(`${this.name} runs already`);
    const { peerPort, directory } = this.place;
    const clientUrl = `http://${this.endpoint}`;
    this.#child = new MemberProcess({
      command: [
        ...(this.host?.wrapper ?? []),
        ...this.command,
        ...["--name", this.name],
        ...(flags.includes("--in-memory") ? [] : ["--data-dir", this.dataDirectory]),
        ...["--listen-client-urls", clientUrl, "--advertise-client-urls", clientUrl],
        ...["--listen-peer-urls", this.#peerUrl(peerPort)],
        ...["--initial-advertise-peer-urls", this.advertisedPeerUrl],
        ...flags,
      ],
      directory,
      logPath: this.logPath,
    });
    this.#paused = false;
  }

  async kill(): Promise<void> {
    await this.#child?.kill();
    this.#paused = false;
  }

  /** SIGTERM, and SIGKILL when that takes too long: false then. */
  async terminate(limitMs = WAIT_MS): Promise<boolean> {
    this.resume();
    await this.#child?.stop(limitMs);
    return this.ended?.signal !== "SIGKILL";
  }

  pause(): void {
    if (!this.isRunning) return;
    this.#child?.signal("SIGSTOP");
    this.#paused = true;
  }

  resume(): void {
    this.#child?.signal("SIGCONT");
    this.#paused = false;
  }

  /** Resolves when the process has ended by itself; false after the limit. */
  async waitForEnd(): Promise<boolean> {
    if (this.#child === null) return true;
    return await Promise.race([
      this.#child.exited.then(() => true),
      Bun.sleep(WAIT_MS).then(() => false),
    ]);
  }

  wipe(): void {
    if (this.isRunning) throw new Error(`${this.name} runs`);
    if (!existsSync(this.dataDirectory)) return;
    // The directory itself may be where a disk is mounted.
    for (const name of readdirSync(this.dataDirectory)) {
      rmSync(join(this.dataDirectory, name), { recursive: true, force: true });
    }
  }

  async isHealthy(): Promise<boolean> {
    return this.isRunning && !this.#paused && (await isHealthy(`http://${this.endpoint}`));
  }

  /** null when it does not answer. */
  async status(): Promise<MemberStatus | null> {
    if (!this.isRunning || this.#paused) return null;
    const outcome = await this.client.unary(
      method("Maintenance", "Status"),
      {},
      { timeoutMilliseconds: statusMilliseconds },
    );
    if ("error" in outcome) return null;
    const answer = outcome.ok as JsonObject;
    const header = answer.header as JsonObject;
    return {
      memberId: String(header.member_id),
      leaderId: String(answer.leader ?? "0"),
      term: Number(answer.raftTerm ?? 0),
      revision: Number(header.revision ?? 0),
      appliedIndex: Number(answer.raftAppliedIndex ?? 0),
    };
  }

  log(): string {
    return existsSync(this.logPath) ? readFileSync(this.logPath, "utf8") : "";
  }

  logTail(): string {
    return `--- ${this.name}, ${JSON.stringify(this.ended)}\n${this.log().slice(-logTailCharacters)}`;
  }

  close(): void {
    this.#client?.close();
    this.#client = null;
  }
}

/** A client that comes back soon after its member does. */
export function memberClient(endpoint: string): GrpcClient {
  return new GrpcClient(endpoint, undefined, {
    "grpc.initial_reconnect_backoff_ms": 100,
    "grpc.min_reconnect_backoff_ms": 100,
    "grpc.max_reconnect_backoff_ms": 500,
    "grpc.enable_retries": 0,
  });
}

/** A simulated cluster without faults, with the operator's procedures and the keys that it must have. */
import { expect } from "bun:test";
import {
  decodeKeyValue,
  decodePutRequest,
  decodeRangeRequest,
  encoded,
  encodePutRequest,
  encodeRangeRequest,
  errUnhealthy,
} from "../../../src/api/index.ts";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { newBunDigest } from "../../../src/io/bun/index.ts";
import type { Disk } from "../../../src/io/index.ts";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import { CLUSTER_SIZE } from "../../../src/state/cluster/index.ts";
import { copySnapshot } from "../../../src/storage/offline/restore/copy-snapshot.ts";
import { Bucket } from "../archive/bucket.ts";
import { restoredDisk } from "../archive/restores.ts";
import type { Stage } from "../archive/stage.ts";
import { CLIENT_CONTEXT, ClientCall } from "../clients/client-call.ts";
import type { Instance } from "../managed/instance.ts";
import { type Machine, peerUrlOf, Site } from "../managed/site.ts";
import { initialClusterOf } from "../members/sim-cluster.ts";
import { SimProcess } from "../world/sim-process.ts";

const WAIT_MS = 60_000;
const POLL_MS = 100;
/** Time in which the members commit their databases and archive their writes. */
const FLUSH_MS = 2500;
const ALL_KEYS = { key: utf8("\0"), range_end: utf8("\0") };

export interface Setup {
  readonly size?: number;
  readonly isSelfManaged?: boolean;
  readonly hasArchive?: boolean;
}

export class Cluster {
  readonly stage: Stage;
  readonly site: Site;
  /** The clock of the operator's commands. */
  readonly clock: SimProcess;
  /** The machines of the current members. */
  machines: Machine[];
  /** The keys that every member must have, with their values. */
  expected: Record<string, string> = {};
  /** Called for each restored member before it starts. */
  onRestored: (machine: Machine, position: number) => void = () => {};
  #writeCount = 0;

  constructor(stage: Stage, { size = 3, isSelfManaged = false, hasArchive = false }: Setup) {
    const profile = {
      founderCount: size,
      dns: "exact",
      hasArchive,
      scrubIntervalMs: 5000,
      flags: { "self-managed": isSelfManaged },
      // A trimmed log would hide a leader that sends entries where a snapshot is needed.
      overrides: { entriesPerSnapshot: 10_000, catchupEntries: 5000 },
    } as const;
    this.stage = stage;
    this.site = new Site(stage, profile, hasArchive ? new Bucket(stage, 5) : null, { watch() {} });
    this.clock = new SimProcess(stage.world, "commands");
    this.machines = this.site.machines.slice(0, size);
  }

  get leader(): Instance {
    return this.site.leader()!;
  }

  get follower(): Machine {
    return this.machines.find((machine) => machine !== this.leader.machine)!;
  }

  get #isSelfManaged(): boolean {
    return this.leader.member!.options.isSelfManaged === true;
  }

  async until(what: string, isDone: () => boolean): Promise<void> {
    const untilMs = this.stage.nowMs + WAIT_MS;
    while (!isDone()) {
      if (this.stage.nowMs > untilMs) throw new Error(`timed out waiting for ${what}`);
      await this.stage.sleep(POLL_MS);
    }
  }

  flush(): Promise<void> {
    return this.stage.sleep(FLUSH_MS);
  }

  /** Starts the members that are down, and waits until exactly they form the cluster. */
  async start(): Promise<void> {
    const { site, machines } = this;
    for (const machine of machines) site.deploy(machine);
    await this.until("all members", () => {
      const leader = site.leader()?.member;
      const follows = ({ instance }: Machine): boolean =>
        instance?.isServing === true && instance.member!.node.leader() === leader!.memberId;
      return leader?.state.membership.count() === machines.length && machines.every(follows);
    });
  }

  async stop(machines = this.machines): Promise<void> {
    for (const machine of machines) machine.isDeployed = false;
    await Promise.all(machines.map(({ instance }) => instance?.stop()));
  }

  /** Kills the members of these machines, and destroys their disks. */
  wipe(machines = this.machines): void {
    for (const machine of machines) {
      machine.isDeployed = false;
      this.site.swapDisk(machine, null);
    }
  }

  /** Destroys all other members. */
  keepOnly(survivor: Machine): void {
    this.wipe(this.machines.filter((machine) => machine !== survivor));
    this.machines = [survivor];
  }

  /** Sends a request. A membership change is retried until the peers have been connected for long enough. */
  async call(send, instance = this.leader) {
    for (const untilMs = this.stage.nowMs + WAIT_MS; ; await this.stage.sleep(1000)) {
      const [response, error] = await new Promise((resolve) => {
        const call = new ClientCall((...result) => resolve(result));
        instance.process.input(1, () => send(instance.member!.api, call));
      });
      if (error === null) return response;
      if (error.message !== errUnhealthy.message || this.stage.nowMs > untilMs) throw error;
    }
  }

  /** Creates one key and overwrites another. */
  async write(): Promise<void> {
    const value = String(++this.#writeCount);
    for (const key of [`key-${value}`, "latest"]) {
      const request = decodePutRequest(
        encoded(encodePutRequest, { key: utf8(key), value: utf8(value) }),
      );
      await this.call(({ kv }, call) => kv.put(request, call));
      this.expected = { ...this.expected, [key]: value };
    }
  }

  /** Checks that all members have the expected keys, with the same revisions and versions. */
  async check(): Promise<void> {
    const request = decodeRangeRequest(encoded(encodeRangeRequest, ALL_KEYS));
    const states = [];
    for (const { name, instance } of this.machines) {
      const { kvs = [] } = await this.call(({ kv }, call) => kv.range(request, call), instance!);
      const records = kvs.map((record) => decodeKeyValue(record));
      const keys = Object.fromEntries(
        records.map(({ key, value }) => [utf8Text(key), utf8Text(value)]),
      );
      expect({ name, keys }).toEqual({ name, keys: this.expected });
      states.push(records);
      expect(records).toEqual(states[0]);
    }
  }

  /** Makes a member the leader, so that it is the source of the data of any new member. */
  async elect({ instance }: Machine): Promise<void> {
    const request = { targetID: instance!.member!.memberId };
    await this.call(({ maintenance }, call) => maintenance.moveLeader(request, call));
    await this.until("the new leader", () => this.leader === instance);
    await this.start();
  }

  /** Adds an unused machine to the cluster. It joins at the next `start`. */
  async add(isLearner = false): Promise<Machine> {
    const machine = this.site.machines.find((each) => !this.machines.includes(each))!;
    this.machines.push(machine);
    if (this.#isSelfManaged) {
      const request = { name: CLUSTER_SIZE, value: String(this.machines.length) };
      await this.call(({ settings }, call) => settings.settingSet(request, call));
      return machine;
    }
    const request = { peerURLs: [peerUrlOf(machine.name)], isLearner };
    await this.call(({ cluster }, call) => cluster.memberAdd(request, call));
    machine.flags = {
      "self-managed": false,
      "initial-cluster": initialClusterOf(this.machines.map(({ name }) => name)),
      "initial-cluster-state": "existing",
    };
    return machine;
  }

  async growTo(size: number): Promise<void> {
    while (this.machines.length < size) {
      await this.add();
      await this.start();
    }
  }

  /** Destroys a member, and starts an empty one in its place. */
  async replace(machine: Machine): Promise<void> {
    const request = { ID: machine.instance!.member!.memberId };
    this.wipe([machine]);
    if (!this.#isSelfManaged) {
      await this.call(({ cluster }, call) => cluster.memberRemove(request, call));
      this.machines = this.machines.filter((each) => each !== machine);
      await this.add();
    }
    await this.start();
  }

  /** Returns the file that `snapshot save` writes. */
  saveSnapshot(instance = this.leader): Promise<Uint8Array> {
    return new Promise((resolve, fail) => {
      const blobs: Uint8Array[] = [];
      const call = {
        context: CLIENT_CONTEXT,
        aborted: false,
        send: ({ blob }) => blobs.push(blob.slice()) > 0,
        end: () => resolve(new Uint8Array(Buffer.concat(blobs))),
        fail,
        onDrain() {},
        onAbort() {},
      };
      instance.process.input(1, () => instance.member!.api.maintenance.snapshot({}, call));
    });
  }

  /** Replaces the cluster by three members that `snapshot restore` creates. */
  async restoreSnapshot(bytes: Uint8Array, isCheckSkipped = false): Promise<void> {
    const disk = new FaultDisk();
    disk.open("snapshot", { create: true }).writeAt(bytes, 0, bytes.length, 0);
    disk.open("db", { create: true }).close();
    const tools = { disk, clock: this.clock, newDigest: newBunDigest, log() {} };
    await copySnapshot({ ...tools, path: "snapshot", databasePath: "db", isCheckSkipped });
    await this.restoreMembers(disk, 0);
  }

  /** Replaces the cluster by three members with the database "db" of `disk`, and with a new token. */
  async restoreMembers(disk: Disk, revisionBump: number): Promise<void> {
    this.wipe();
    this.machines = this.site.machines.slice(0, 3);
    const memberNames = this.machines.map(({ name }) => name);
    const deployment = { memberNames, clusterToken: `restored-${this.#writeCount}` };
    for (const machine of this.machines) {
      machine.flags = { "self-managed": false };
      machine.disk = restoredDisk({ disk }, deployment, machine.name, revisionBump);
    }
    this.machines.forEach(this.onRestored);
    await this.start();
  }
}

/** Supervised members on small disks, with the real sizes of segments. No process may ever exit by itself. */
import { expect } from "bun:test";
import { decodeKeyValue, encoded, errStopped } from "../../../src/api/index.ts";
import { enableVerify } from "../../../src/base/assert.ts";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { DiskError } from "../../../src/io/index.ts";
import { METHODS } from "../../../src/server/quotas/testing/writes.ts";
import { Bucket } from "../archive/bucket.ts";
import { copyDirectory } from "../archive/disks.ts";
import { expectNoViolation, runOnStage } from "../archive/stage-run.ts";
import { ClientCall } from "../clients/client-call.ts";
import { initialClusterOf } from "../members/sim-cluster.ts";
import { SupervisedMember } from "../members/supervised-member.ts";
import { SimDisk } from "../world/sim-disk.ts";
import { SimNetwork } from "../world/sim-network.ts";

export const MIB = 2 ** 20;
export const ALL_KEYS = { key: utf8("\0"), range_end: utf8("\0") };
const LOG_MOUNT = "/log";

/** Has one file system for the data directory, and another one for --wal-dir. */
class TwoDisks extends SimDisk {
  /** Shared by the processes of one machine. */
  limits = { data: Infinity, log: Infinity, isReportFalse: false };

  trueFreeBytes(path) {
    const name = path.startsWith(LOG_MOUNT) ? "log" : "data";
    return Math.max(0, this.limits[name] - this.usedBytes(`/${name}`));
  }

  override reserve(path, growthBytes) {
    if (growthBytes <= 0 || growthBytes <= this.trueFreeBytes(path)) return;
    const code = this.limits.isReportFalse ? "EDQUOT" : "ENOSPC";
    throw new DiskError("write", path, code, "no space left on device");
  }

  override freeBytes(path) {
    return this.limits.isReportFalse ? 2 ** 40 : this.trueFreeBytes(path);
  }
}

class Instance extends SupervisedMember {
  constructor(cluster, name, disk, predecessor) {
    super(cluster.stage, name, disk, predecessor);
    this.cluster = cluster;
    if (predecessor !== undefined) return;
    const { diskMib = 24, logMib = diskMib, isReportFalse } = cluster.setup;
    this.disk.limits = disk?.limits ?? { data: diskMib * MIB, log: logMib * MIB, isReportFalse };
    this.disk.space.isShared = () => !cluster.setup.hasWalDir;
    this.disk.makeDirectory(LOG_MOUNT);
    if (disk !== null) copyDirectory(disk, this.disk, LOG_MOUNT);
  }

  stop() {
    this.terminate();
  }

  protected override createDisk() {
    return new TwoDisks(this.process);
  }

  protected surroundings() {
    const { names, network, setup } = this.cluster;
    return {
      flags: {
        name: this.name,
        "initial-cluster": initialClusterOf(names),
        "wal-dir": setup.hasWalDir ? `${LOG_MOUNT}/wal` : "/data/member/wal",
        "backend-batch-interval": 100,
        "snapshot-count": 10_000,
        "snapshot-catchup-entries": 5000,
        isCatchupAutomatic: true,
        "compaction-batch-limit": 1000,
        "max-txn-ops": 5000,
        ...setup.flags,
      },
      options: Object.assign(setup.options ?? {}, { walSegmentBytes: undefined }),
      network,
      bucket: this.cluster.bucket,
      remoteCluster: () => undefined,
    };
  }

  protected createSuccessor() {
    return new Instance(this.cluster, this.name, this.disk, this);
  }

  protected failed(error) {
    this.crash(error);
  }

  protected opened() {}
  protected closed() {}
}

class Cluster {
  /** The keys whose puts were acknowledged. */
  acknowledged = new Set();
  #processes;

  constructor(stage, setup) {
    this.stage = stage;
    this.setup = setup;
    // These checks take too long with thousands of keys, and the other simulators run them.
    stage.deadlines.watch = () => {};
    enableVerify(false);
    this.bucket = setup.hasArchive ? new Bucket(stage, 5) : null;
    this.network = new SimNetwork(stage.world);
    this.names = Array.from({ length: setup.size }, (_, i) => `m${i + 1}`);
    this.#processes = this.names.map((name) => new Instance(this, name, null));
  }

  get instances() {
    return this.#processes.map(({ latest }) => latest);
  }

  get leader() {
    return this.instances.find((each) => each.isServing && each.member.node.isLeader());
  }

  get followers() {
    return this.instances.filter((each) => each !== this.leader);
  }

  /** Number of times that a member was refused space that it could not do without. */
  get restarts() {
    return this.stage.counts.get("restarted: no-space") ?? 0;
  }

  async until(what, isDone) {
    for (const endMs = this.stage.nowMs + 90_000; !(await isDone()); await this.stage.sleep(100)) {
      if (this.stage.nowMs > endMs) throw new Error(`timed out waiting for ${what}`);
    }
  }

  ready() {
    return this.until(
      "all members",
      () => this.leader && this.instances.every((each) => each.isServing),
    );
  }

  async stop(instances = this.instances) {
    for (const each of instances) each.stop();
    await this.until("the stop", () => instances.every(({ latest }) => !latest.isUp));
  }

  cutPower() {
    for (const each of this.instances) {
      each.kill();
      each.disk.crash(this.stage.world.seed);
    }
  }

  /** Starts the processes that are down. */
  start() {
    this.#processes = this.instances.map((each) =>
      each.isUp ? each : new Instance(this, each.name, each.disk),
    );
  }

  /** Sends a request, and returns its response or its error. */
  async send(method, request, instance = this.leader) {
    if (!instance?.isServing) return { error: errStopped };
    const [service, encode, decode] = METHODS[method];
    const decoded = decode(encoded(encode, request));
    return new Promise((resolve) => {
      const call = new ClientCall((response, error) => resolve({ ...response, error }));
      instance.process.input(0, () => instance.member.api[service][method](decoded, call));
    });
  }

  /** Returns the error, or null. */
  async put(key, bytes, instance = this.leader) {
    const value = new Uint8Array(bytes).fill(1);
    const { error } = await this.send("put", { key: utf8(key), value }, instance);
    if (error === null) this.acknowledged.add(key);
    return error;
  }

  /** Checks that all members have the same data, with every acknowledged key. */
  async check() {
    const hashes = new Set();
    for (const instance of this.instances) {
      const { kvs = [], error } = await this.send(
        "range",
        { ...ALL_KEYS, keys_only: true },
        instance,
      );
      expect(error).toBeNull();
      const keys = new Set(kvs.map((record) => utf8Text(decodeKeyValue(record).key)));
      expect([...this.acknowledged.difference(keys)]).toEqual([]);
      hashes.add((await instance.member.openFeed().hash()).hash);
    }
    expect(hashes.size).toBe(1);
  }
}

export function simulate(setup, scenario) {
  const traceSink = process.env.SIM_TRACE ? console.log : undefined;
  const options = { seed: setup.seed ?? 1, hasRealLogs: true, traceSink };
  const run = runOnStage(options, (stage) => ({ run: () => scenario(new Cluster(stage, setup)) }));
  enableVerify(true);
  expectNoViolation(run);
}

/** One member and three, with and without --wal-dir, and with true and false reports of free space. */
export const SETUPS = [1, 3].flatMap((size) =>
  [false, true].flatMap((hasWalDir) =>
    [false, true].map((isReportFalse) => ({ size, hasWalDir, isReportFalse })),
  ),
);

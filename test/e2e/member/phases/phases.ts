// How a real member is brought into each phase of its life, and held there.

import {
  closeSync,
  cpSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { method } from "../../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../../support/cairn-command.ts";
import { ClusterProcesses, quickCluster } from "../../../support/cluster/cluster-processes.ts";
import { followerFlags, newFollower, startEtcd } from "../../../support/follow-process.ts";

/** A cluster whose first member is observed. */
export class Scene extends AsyncDisposableStack {
  constructor(metricsPort) {
    super();
    this.metricsFlag = `--listen-metrics-urls=http://127.0.0.1:${metricsPort}`;
  }

  /** Prepares the members, and starts none. */
  async prepare(size, options = {}) {
    const command = cairnCommand("server");
    this.cluster = this.use(new ClusterProcesses({ ...options, command, size }));
    for (let count = 0; count < size; count++) await this.cluster.make();
    [this.member, ...this.others] = this.cluster.members;
    this.database = join(this.member.dataDirectory, "member", "snap", "db");
    this.archive = join(this.cluster.directory, "archive");
  }

  spawn(...flags) {
    this.member.spawn([...this.cluster.flagsOf("new"), this.metricsFlag, ...flags]);
  }

  spawnOthers() {
    for (const other of this.others) other.spawn(this.cluster.flagsOf("new"));
  }

  async start(size, options = {}) {
    await this.prepare(size, options);
    await this.startAll();
  }

  startAll(...flags) {
    this.spawn(...flags);
    this.spawnOthers();
    return this.cluster.waitHealthy();
  }

  killAll() {
    return Promise.all(this.cluster.members.map((member) => member.kill()));
  }

  async put(key, value = "v", count = 1) {
    for (let at = 0; at < count; at++)
      await this.cluster.ask(method("KV", "Put"), { key: `${key}${at}`, value });
  }

  /** Overwrites a text wherever the database file has it. */
  corrupt(text) {
    const file = openSync(this.database, "r+");
    for (const { index } of readFileSync(file, "latin1").matchAll(text))
      writeSync(file, "?", index);
    closeSync(file);
  }

  waitForLog(text) {
    return this.cluster.wait(text, async () => this.member.log().includes(text));
  }
}

/** Each function returns when the member is in its phase, or is certain to get there. */
export const PHASES = {
  async surveying(scene) {
    await scene.prepare(3);
    scene.spawn("--self-managed");
  },

  async restoring(scene) {
    await scene.prepare(1);
    let isRequested = false;
    const fetch = () => {
      isRequested = true;
      return new Promise(() => {});
    };
    const bucket = Bun.serve({ hostname: "127.0.0.1", port: 0, idleTimeout: 0, fetch });
    scene.defer(() => void bucket.stop(true));
    const credentials = ["AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=b", "AWS_REGION=c"];
    scene.member.command = ["env", ...credentials, ...scene.member.command];
    scene.spawn("--archive=s3://bucket", `--archive-endpoint=${bucket.url.origin}`);
    await scene.cluster.wait("a request for the archive", async () => isRequested);
  },

  async starting(scene) {
    await scene.prepare(3);
    scene.spawn();
  },

  async "starting without a quorum"(scene) {
    await scene.start(3, { ...quickCluster, flags: ["--self-managed"] });
    await scene.cluster.settle();
    await scene.killAll();
    scene.spawn();
    await scene.waitForLog("if it has lost its quorum");
  },

  async "catching up"(scene) {
    const flags = ["--snapshot-count=10", "--snapshot-catchup-entries=5"];
    await scene.start(3, { proxied: true, electionMs: 2000, flags });
    await scene.member.terminate();
    await scene.put("large", "v".repeat(100_000), 100);
    await scene.cluster.settle();
    for (const { name } of scene.others)
      scene.cluster.links.set(name, scene.member.name, { bytesPerSecond: 30_000 });
    scene.spawn();
  },

  serving: (scene) => scene.start(1),

  async "a learner"(scene) {
    await scene.prepare(2);
    const { cluster, member, others } = scene;
    others[0].spawn(cluster.flagsOf("new", others));
    await cluster.waitHealthy(others);
    const learner = { peerURLs: [member.advertisedPeerUrl], isLearner: true };
    await others[0].client.unary(method("Cluster", "MemberAdd"), learner);
    scene.spawn("--initial-cluster-state=existing");
    await cluster.waitHealthy();
  },

  async stalled(scene) {
    await scene.start(3, { proxied: true, electionMs: 2000 });
    for (const { name } of scene.others) {
      scene.cluster.links.set(name, scene.member.name, { blocksCallBacks: true });
      scene.cluster.links.set(scene.member.name, name, { resetsDials: true });
    }
    await scene.waitForLog("rejects requests that need a leader");
  },

  async "without a leader"(scene) {
    await scene.start(2, quickCluster);
    await scene.others[0].kill();
  },

  "waiting for space": (scene) => startOnFullDisk(scene, 1),

  "waiting for space beside its peers": (scene) => startOnFullDisk(scene, 3),

  async corrupt(scene) {
    await scene.start(1, { flags: ["--scrub-interval=100ms"] });
    await scene.put("account", "balance=1000".padStart(20_000));
    await scene.put("filler", "v".repeat(40_000), 40);
    await scene.cluster.settle();
    scene.corrupt("balance");
    await scene.waitForLog("found corruption");
  },

  async diverged(scene) {
    await scene.start(3);
    const { cluster, others } = scene;
    await scene.killAll();
    for (const { dataDirectory } of others)
      cpSync(dataDirectory, `${dataDirectory}.copy`, { recursive: true });
    await scene.startAll();
    await scene.put("original", "v", 3);
    await cluster.settle();
    await scene.killAll();
    for (const other of others) {
      other.wipe();
      renameSync(`${other.dataDirectory}.copy`, other.dataDirectory);
    }
    scene.spawnOthers();
    await cluster.waitHealthy(others);
    await scene.put("fork", "v", 6);
    await cluster.settle();
    scene.spawn();
  },

  async repairing(scene) {
    await scene.start(2, quickCluster);
    await scene.cluster.settle();
    await scene.member.terminate();
    await scene.killAll();
    // The name of this bucket is in the root page.
    scene.corrupt("members_removed");
    scene.spawn();
  },

  async yielding(scene) {
    await scene.start(1, { flags: ["--self-managed"] });
    await scene.member.terminate();
    writeFileSync(join(scene.member.dataDirectory, "member", "founding.json"), '{"yieldsTo":"1"}');
    scene.spawn();
  },

  async replaced(scene) {
    await scene.prepare(1);
    const { cluster, member } = scene;
    const flags = ["--in-memory", `--archive=file://${scene.archive}`];
    await scene.startAll(...flags, "--archive-sync");
    // A successor without --archive-sync is never displaced, however many requests this member gets.
    const successor = await cluster.make();
    flags.push(
      `--name=${member.name}`,
      `--initial-advertise-peer-urls=${member.advertisedPeerUrl}`,
    );
    successor.spawn([...cluster.flagsOf("new", [member]), ...flags]);
    await cluster.waitHealthy([successor]);
    await member.client.unary(method("KV", "Put"), { key: "k" });
  },

  async removed(scene) {
    await scene.prepare(2, { ...quickCluster, flags: ["--strict-reconfig-check=false"] });
    // A removed member exits after four election timeouts.
    await scene.startAll("--election-timeout=50000", "--initial-election-tick-advance=false");
    await scene.cluster.removeMember(scene.member);
  },

  async "awaiting a restore"(scene) {
    await scene.start(1, { flags: ["--await-restore"] });
  },

  async "following etcd"(scene) {
    scene.cluster = scene.use(await startEtcd(1));
    scene.member = await newFollower(scene.cluster);
    scene.defer(() => scene.member.kill());
    scene.member.spawn([...followerFlags, scene.metricsFlag]);
    await scene.cluster.waitHealthy([scene.member]);
  },

  async stopping(scene) {
    await scene.prepare(1);
    await scene.startAll(`--archive=file://${scene.archive}`, "--shutdown-grace-period=1h");
    await scene.cluster.settle();
    // The member keeps trying to archive its last write.
    renameSync(scene.archive, `${scene.archive}.away`);
    writeFileSync(scene.archive, "");
    await scene.put("last");
    process.kill(scene.member.pid, "SIGTERM");
  },
};

async function startOnFullDisk(scene, size) {
  await scene.prepare(size);
  const { dataDirectory } = scene.member;
  mkdirSync(dataDirectory);
  await Bun.$`mount -t tmpfs -o size=4k,mode=700 tmpfs ${dataDirectory}`;
  scene.defer(() => Bun.$`umount -l ${dataDirectory}`);
  scene.spawn();
}

// Injects one fault at a time into a real cluster. The first finding of the doctor, and of /cluster on every member,
// must name the cause and its members, no other finding may blame anything else, and the printed command must help.
// The small disks are tmpfs mounts, which need root, and strace delays the syncs.

import { expect } from "bun:test";
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { PRINTED_COMMAND } from "../../../src/base/printed-command.ts";
import { method } from "../../conformance/differential/grpc-client.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { hold } from "../../support/faults/catalog.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { Operator, start } from "./doctor-operator.ts";
import {
  Authority,
  certificateFlags,
  install,
  tlsDirectory,
  urlFlags,
  WITHOUT_OVERRIDE,
} from "./doctor-tls.ts";

/** Restarted members have other flags than the rest, and the machine may be busy. */
const UNRELATED_NOTE = /members differ in|short of CPU time|round-trip time|fsync/;

/** A cluster, and the means to harm it. `heal` undoes every harm. */
class Scene {
  #mounts = [];
  #cures = [];
  authority = new Authority("current");

  async start({
    size = 3,
    proxied = false,
    electionMs = 2000,
    flags: own = () => [],
    tls,
    obeysModes,
  }) {
    const flags = (member) => [
      ...(tls ? [...urlFlags(member), ...certificateFlags(member)] : []),
      ...own(member, this),
    ];
    const prepare = (member) => {
      if (tls) install(tlsDirectory(member), this.authority.issue("server"));
      return flags(member);
    };
    const command = [...(obeysModes ? WITHOUT_OVERRIDE : []), ...cairnCommand("server")];
    this.cluster = await start(size, prepare, { proxied, electionMs, command });
    this.flagsOf = (member) => [
      ...this.cluster.flagsOf("existing"),
      "--strict-reconfig-check=false",
      ...flags(member),
    ];
    this.leader = await this.cluster.waitForLeader();
    [this.follower, this.other] = this.cluster.othersOf(this.leader);
    this.operator = new Operator(this.cluster, this.leader);
    this.headers = {};
    if (tls) this.#useTls();
  }

  #useTls() {
    const directory = `${this.cluster.directory}/operator`;
    install(directory, this.authority.issue("root"));
    Object.assign(this.operator.environment, {
      ETCDCTL_ENDPOINTS: `https://${this.leader.endpoint}`,
      ETCDCTL_CACERT: `${directory}/ca.pem`,
      ETCDCTL_CERT: `${directory}/cert.pem`,
      ETCDCTL_KEY: `${directory}/key.pem`,
    });
    this.application = this.authority.issue("app");
  }

  /** Writes a key over a new connection, with the options in `application`. Returns whether that succeeded. */
  callAsApplication(options = this.application) {
    const url = `https://${this.leader.endpoint}/kv/app/secret-key`;
    return new Promise((resolve) => {
      request(url, { method: "PUT", agent: false, ...options }, (response) =>
        resolve(response.resume().statusCode === 200),
      )
        .on("error", () => resolve(false))
        .end("value");
    });
  }

  /** Enables authentication, and lets the user `app` write below app/. */
  async addApplicationUser() {
    await this.operator.do(`cairn ctl user add app:one; cairn ctl role add app
      cairn ctl role grant-permission app --prefix readwrite app/; cairn ctl user grant-role app app`);
    await this.enableAuthentication();
  }

  /** Changes the mode of a file until the cluster is healed. */
  chmod(path, mode) {
    chmodSync(path, mode);
    this.onHeal(() => chmodSync(path, 0o700));
  }

  /** Holds a fault of the catalog until the cluster is healed. */
  async hold(name, victims, settings) {
    const fault = await hold(this.cluster, name, [victims].flat(), settings);
    this.onHeal(fault.end);
  }

  onHeal(cure) {
    this.#cures.push(cure);
  }

  async heal() {
    await Promise.all(this.#cures.splice(0).map((cure) => cure()));
  }

  /** Mounts a small disk, which healing enlarges. Returns no flags. */
  mount(directory, options) {
    mkdirSync(directory, { recursive: true });
    execFileSync("mount", ["-t", "tmpfs", "-o", `${options},mode=700`, "none", directory]);
    this.#mounts.push(directory);
    this.onHeal(() => execFileSync("mount", ["-o", "remount,size=2g,nr_inodes=9999", directory]));
    return [];
  }

  fillDisk(directory) {
    spawnSync("dd", ["if=/dev/zero", `of=${directory}/other`, "bs=4k", "count=50000"]);
  }

  put(key, bytes, { client } = this.leader) {
    const request = { key, value: "v".repeat(bytes) };
    return client.unary(method("KV", "Put"), request, { timeoutMilliseconds: 10_000 });
  }

  async putUntilRejected(keyOf, bytes, member) {
    for (let count = 0; count < 5000; count++) {
      const { error } = await this.put(keyOf(count), bytes, member);
      if (error?.details.includes("database space exceeded")) return;
    }
  }

  /** Writes ten values per second, one at a time, until the cluster is healed. */
  keepWriting(bytes, keyOf = () => "load") {
    let running = null;
    let count = 0;
    const timer = setInterval(() => {
      running ??= this.put(keyOf(count++), bytes).finally(() => (running = null));
    }, 100);
    this.onHeal(() => clearInterval(timer));
  }

  async putSmallKeys(count) {
    for (let first = 0; first < count; first += 100) {
      const success = Array.from({ length: 100 }, (_, i) => ({
        request_put: { key: `/users/${first + i}` },
      }));
      await this.cluster.ask(method("KV", "Txn"), { success });
    }
  }

  /** Kills a member, and writes until it needs a snapshot. It is then the `follower`. The cluster needs SHORT_LOG. */
  async leaveBehind(member, count, bytes) {
    const { cluster } = this;
    // A member that has stored nothing yet would serve no /cluster while it waits.
    await cluster.settle();
    await member.kill();
    const leader = await cluster.waitForLeader();
    const successor = cluster.othersOf(leader).find((each) => each !== member);
    for (let key = 0; key < count; key++) await this.put(`/data/${key}`, bytes, leader);
    await cluster.settle();
    // A leader keeps its log for a member that has responded lately, but a follower does not.
    const { memberId } = await this.page("/status", successor);
    await new Operator(cluster, leader).do(`cairn ctl move-leader ${memberId}`);
    [this.leader, this.follower, this.other] = [successor, member, leader];
    this.operator = new Operator(cluster, successor);
  }

  async enableAuthentication() {
    await this.operator.do("cairn ctl user add root:secret; cairn ctl auth enable");
    this.operator.environment.ETCDCTL_USER = "root:secret";
    this.headers = { authorization: `Basic ${btoa("root:secret")}` };
  }

  async restart(member, ...flags) {
    await member.terminate();
    member.spawn([...this.flagsOf(member), ...flags]);
  }

  async page(path, { endpoint } = this.leader) {
    const response = await fetch(`http://${endpoint}${path}`, {
      headers: this.headers,
      signal: AbortSignal.timeout(WAIT_MS),
    });
    return response.json();
  }

  /** Waits until `check` stops throwing, and fails with its latest error if it does not. */
  async eventually(check) {
    let latest;
    const holds = () =>
      check().then(
        () => true,
        (error) => {
          latest = error;
          return false;
        },
      );
    await this.cluster.wait("the diagnosis", holds).catch(() => {
      throw new Error(`${latest.message}\n${this.operator.latest}`);
    });
  }

  /** Notes repeat an error for a while, so a healthy cluster may have those that are older than its latest `use`. */
  async expectWell(use = async () => {}) {
    await this.eventually(async () => {
      const startMs = performance.now();
      await use();
      const text = await this.operator.do("cairn ctl doctor");
      const seconds = Math.ceil((performance.now() - startMs) / 1000);
      const isPast = (note) => Number(note.match(/ (\d+) s ago: /)?.[1]) > seconds;
      const notes = text.includes("All is well") ? [] : text.match(/^NOTE.*/gm);
      expect(notes.filter((note) => !isPast(note) && !UNRELATED_NOTE.test(note))).toEqual([]);
      const overview = await this.page("/cluster");
      expect(overview).toMatchObject({ isWell: true, findings: [] });
      expect(overview.members.filter(({ version }) => version === undefined)).toEqual([]);
    });
  }

  async [Symbol.asyncDispose]() {
    await this.heal();
    await Promise.all((this.cluster?.members ?? []).map((member) => member.kill()));
    for (const directory of this.#mounts) spawnSync("umount", ["-l", directory]);
    await this.cluster?.remove();
  }
}

const smallDisk = (member, scene) => scene.mount(member.dataDirectory, "size=40m");
/** Keeps a login within the dial timeout on a busy machine. */
const CHEAP_LOGINS = ["--bcrypt-cost=4"];
const SHORT_LOG = ["--snapshot-count=10", "--snapshot-catchup-entries=5"];
const ONE_MORE_FAILURE = /one more failure/;
/** The peers of an isolated member cannot tell that it runs. */
const LIKE_A_CRASH = /^FOLLOWER does not respond/;
/** The printed `member replace` is for a member that is lost, as in doctor-advice.test.ts. This one returns. */
const RETURNS = { command: null };
const BENCH = { command: "cairn bench disk", answer: "--seconds=1 --size=1M" };
const COMPACT = "cairn ctl compaction";
const UNUSABLE = /^LEADER would fail to restart, because one of its TLS files is unusable/;
const WITH_TLS = { size: 1, tls: true, flags: () => CHEAP_LOGINS };

/**
 * In `cause` and `also`, LEADER, FOLLOWER and OTHER stand for the names of the members. `also` matches the further
 * findings that the fault justifies. The first command in the first remedy must succeed, or the one that begins with
 * `command`, which must then be there. `seenBy` has the cause for members that cannot know the same as the doctor, or
 * null for those that serve no /cluster.
 */
const FAULTS = {
  "a follower is killed": {
    ...RETURNS,
    inject: (scene) => scene.hold("killed", scene.follower),
    cause: /^FOLLOWER does not respond.*refused/,
    also: ONE_MORE_FAILURE,
    seenBy: { follower: null },
  },
  "a follower is frozen": {
    ...RETURNS,
    inject: (scene) => scene.hold("paused", scene.follower),
    cause: /^FOLLOWER does not respond/,
    also: ONE_MORE_FAILURE,
    seenBy: { follower: null },
  },
  "a follower exits after an error of its disk": {
    async inject(scene) {
      await scene.hold("failing-disk", scene.follower);
      scene.keepWriting(10);
    },
    cause: /^FOLLOWER does not respond, because it has exited with an error: disk operation failed/,
    also: ONE_MORE_FAILURE,
    seenBy: { follower: null },
  },
  "the log directory of a running follower is moved": {
    inject(scene) {
      const directory = `${scene.follower.dataDirectory}/member/wal`;
      renameSync(directory, `${directory}.away`);
      scene.onHeal(() => renameSync(`${directory}.away`, directory));
    },
    cause: /^FOLLOWER is still running, but its files were deleted or moved/,
    command: "cairn ctl snapshot save",
  },
  "the link between two followers is cut": {
    proxied: true,
    inject: (scene) => scene.hold("isolated", scene.follower, { peers: [scene.other] }),
    cause: /^(FOLLOWER cannot connect to OTHER|OTHER cannot connect to FOLLOWER): \w/,
    command: "cairn ctl member list",
  },
  "the link between the leader and a follower is cut, with authentication": {
    flags: () => CHEAP_LOGINS,
    proxied: true,
    async inject(scene) {
      await scene.enableAuthentication();
      await scene.hold("reset", scene.follower, { peers: [scene.leader] });
    },
    cause: /^(LEADER cannot connect to FOLLOWER|FOLLOWER cannot connect to LEADER): \w/,
    // The login needs a leader.
    seenBy: { follower: null },
    command: "cairn ctl member list",
  },
  "a follower is isolated, with authentication": {
    flags: () => CHEAP_LOGINS,
    proxied: true,
    async inject(scene) {
      await scene.enableAuthentication();
      await scene.hold("isolated", scene.follower);
    },
    cause: /^m\d, m\d cannot connect to FOLLOWER: .*timeout/,
    also: ONE_MORE_FAILURE,
    seenBy: { leader: LIKE_A_CRASH, other: LIKE_A_CRASH, follower: null },
  },
  "a follower is isolated": {
    proxied: true,
    inject: (scene) => scene.hold("isolated", scene.follower),
    cause: /^m\d, m\d cannot connect to FOLLOWER/,
    also: /one more failure|^FOLLOWER cannot connect|^As seen from here/,
    seenBy: {
      leader: LIKE_A_CRASH,
      other: LIKE_A_CRASH,
      follower: /^FOLLOWER cannot communicate with a majority/,
    },
  },
  "the network of a follower drops large packets": {
    proxied: true,
    async inject(scene) {
      await scene.hold("wrong-mtu", scene.follower);
      scene.keepWriting(5000);
    },
    cause: /^Within the last minute, the connection broke .*FOLLOWER/,
    remedy: /MTU/,
  },
  "a firewall drops only new connections to a follower": {
    proxied: true,
    inject: (scene) => scene.hold("firewalled", scene.follower, { peers: [scene.other] }),
    cause: /^OTHER cannot open new connections to FOLLOWER: .*timeout/,
    remedy: /firewall/,
  },
  "the peer URL of a follower is mistyped": {
    async inject(scene) {
      const { memberId } = await scene.page("/status", scene.follower);
      await scene.operator.do(
        `cairn ctl member update ${memberId} --peer-urls=http://${scene.follower.endpoint}`,
      );
    },
    cause:
      /^m\d, m\d cannot open new connections to FOLLOWER: it advertises .*, but is registered with/,
    command: "cairn ctl member update",
  },
  "a follower advertises the client URL of another member": {
    async inject(scene) {
      await scene.restart(scene.follower, `--advertise-client-urls=http://${scene.other.endpoint}`);
      scene.onHeal(() => scene.restart(scene.follower));
    },
    cause: /^(FOLLOWER, OTHER|OTHER, FOLLOWER) advertise the same client URL/,
    also: /^FOLLOWER is running, but was not checked directly/,
  },
  "a member restarts with a leftover --force-new-cluster": {
    async inject(scene) {
      await scene.restart(scene.leader, "--force-new-cluster");
      scene.onHeal(() => scene.restart(scene.leader));
    },
    cause: /^LEADER became the only member through --force-new-cluster/,
    seenBy: { follower: null, other: null },
  },
  "one member has a much smaller quota": {
    async inject(scene) {
      await scene.restart(scene.follower, "--quota-backend-bytes=2000000");
      await scene.cluster.waitHealthy();
      await scene.putUntilRejected((count) => `/blobs/${count}`, 100_000, scene.follower);
      scene.onHeal(() => scene.operator.do("cairn ctl alarm disarm"));
    },
    cause: /because FOLLOWER has exceeded its space quota, which is only 2.0 MB/,
    also: /^FOLLOWER uses|differ in --quota-backend-bytes/,
    command: "cairn ctl config set",
  },
  "a follower behind a proxy can open connections, but accepts none": {
    proxied: true,
    inject: (scene) => scene.hold("cannot-be-dialed", scene.follower),
    cause:
      /^m\d(, m\d)? cannot connect to FOLLOWER: .*refused|^FOLLOWER .*cannot connect to it: .*refused/,
    also: ONE_MORE_FAILURE,
  },
  "a follower accepts no connections, and cannot call back": {
    proxied: true,
    inject: (scene) => scene.hold("cannot-call-back", scene.follower),
    cause:
      /^m\d(, m\d)? cannot connect to FOLLOWER: .*refused|^FOLLOWER .*cannot connect to it: .*refused/,
    also: ONE_MORE_FAILURE,
  },
  "the link to a follower is saturated": {
    proxied: true,
    async inject(scene) {
      await scene.hold("starved", scene.follower, { strength: 100_000, peers: [scene.leader] });
      scene.keepWriting(50_000);
    },
    cause: /^The link from LEADER to FOLLOWER is saturated/,
    command: "cairn ctl top",
  },
  "a follower receives a snapshot over a slow link": {
    proxied: true,
    flags: () => SHORT_LOG,
    async inject(scene) {
      await scene.leaveBehind(scene.follower, 100, 100_000);
      const { leader, follower } = scene;
      await scene.hold("starved", follower, { strength: 60_000, peers: [leader] });
      follower.spawn(scene.flagsOf(follower));
    },
    cause: /^FOLLOWER is waiting for a snapshot from LEADER\. So far, .* of 1\d MB/,
    // A starting member does not know who may see /cluster.
    seenBy: { follower: null },
  },
  "the members are too far apart for their timeouts": {
    proxied: true,
    inject: (scene) => scene.hold("distant", scene.cluster.members, { strength: 220 }),
    cause: /^The round-trip time from m\d to m\d is [4-6]\d\d ms/,
  },
  "the disk of a follower hangs": {
    async inject(scene) {
      await scene.hold("hung-disk", scene.follower);
      scene.keepWriting(10);
    },
    cause: /^The disk of FOLLOWER has not completed an fsync/,
    ...BENCH,
  },
  "the disk of the leader is slow": {
    async inject(scene) {
      await scene.hold("slow-disk", scene.leader, { strength: 300 });
      scene.keepWriting(10);
    },
    cause: /^A disk is slow: recent fsyncs took at least [34]\d\d ms on LEADER\.$/,
    ...BENCH,
  },
  "all disks are slow": {
    electionMs: 1000,
    async inject(scene) {
      await scene.hold("slow-disk", scene.cluster.members);
      scene.keepWriting(10);
    },
    cause: /^3 disks are .*slow.* took at least 1\d{3} ms on/,
    remedy: /share their storage/,
    ...BENCH,
  },
  "a follower gets little CPU time": {
    inject: (scene) => scene.hold("throttled", scene.follower),
    electionMs: 1200,
    cause: /^FOLLOWER is short of CPU time/,
    // On a busy machine, the pauses can outlast the timeout of its connections.
    also: /^Within the last minute, the connection broke .*FOLLOWER/,
    command: "cairn ctl top",
  },
  "live keys fill all disks": {
    flags: smallDisk,
    async inject(scene) {
      await scene.putUntilRejected((count) => `/blobs/${count}`, 100_000);
      // A member can still gain some room by trimming its log after the first rejection.
      scene.keepWriting(100_000, (count) => `/blobs/later-${count}`);
    },
    cause: /^The disk of m\d is almost full.*It holds \d+ MB of data.*sample: \/blobs\//,
    also: /^The disk of m\d /,
    command: COMPACT,
  },
  "another program fills the disk of one member": {
    flags: (member, scene) => (member.name === "m3" ? smallDisk(member, scene) : []),
    inject: (scene) => scene.fillDisk(scene.cluster.member("m3").dataDirectory),
    cause: /^The disk of m3 (is almost full|has only .*)\. It holds \d+ MB of other files/,
    remedy: /^Enlarge the disk, or remove other files/,
  },
  "a member has no room for a snapshot": {
    flags: (member, scene) => (member.name === "m3" ? smallDisk(member, scene) : SHORT_LOG),
    async inject(scene) {
      const third = scene.cluster.member("m3");
      await scene.leaveBehind(third, 30, 200_000);
      scene.fillDisk(third.dataDirectory);
      scene.cluster.restart(third);
    },
    cause: /^The disk of m3 is almost full/,
    also: /^m3 is waiting for a snapshot/,
    seenBy: { follower: null },
  },
  "a member cannot start for lack of space": {
    size: 1,
    flags: smallDisk,
    async inject(scene) {
      const { leader, cluster } = scene;
      await leader.kill();
      rmSync(`${leader.dataDirectory}/member`, { recursive: true });
      scene.fillDisk(leader.dataDirectory);
      leader.spawn(cluster.flagsOf("new"));
    },
    cause: /^The member at .* serves no requests, because its disk is full: .*m1\/data/,
    seenBy: { leader: null },
  },
  "the log that --max-wals=0 keeps fills its own disk": {
    size: 1,
    flags({ dataDirectory }, scene) {
      scene.mount(`${dataDirectory}.log`, "size=30m");
      return ["--max-wals=0", `--wal-dir=${dataDirectory}.log/wal`];
    },
    inject: (scene) => scene.putUntilRejected(() => "key", 100_000),
    cause: /^The log disk \(--wal-dir\) of m1 is almost full.*of log for --max-wals=0/,
    remedy: /^Restart the member without --max-wals=0/,
  },
  "a disk runs out of inodes": {
    size: 1,
    flags: (member, scene) => scene.mount(member.dataDirectory, "size=2g,nr_inodes=60"),
    inject() {},
    cause: /^The disk of m1 has \d+ free inodes/,
  },
  "the archive becomes unavailable": {
    size: 1,
    flags: ({ dataDirectory }) => [`--archive=file://${dataDirectory}.archive`],
    async inject(scene) {
      const archive = `${scene.leader.dataDirectory}.archive`;
      await scene.cluster.settle();
      renameSync(archive, `${archive}.away`);
      writeFileSync(archive, "");
      scene.onHeal(() => {
        rmSync(archive);
        renameSync(`${archive}.away`, archive);
      });
    },
    cause: /^m1 cannot .* the archive|cannot be restored from the archive/,
    also: /archived/,
  },
  "the history of one key among many fills the quota": {
    size: 1,
    flags: () => ["--quota-backend-bytes=20000000"],
    async inject(scene) {
      await scene.putSmallKeys(30_000);
      for (let count = 0; count < 145; count++) await scene.put("/state/cache", 100_000);
      await scene.put("/state/cache", 1);
    },
    cause: /^m1 uses \d+% of its.*sample: \/state\/ 1[3-6] MB, \/users\/ [12]\.\d MB/,
    command: COMPACT,
  },
  "deleted keys fill the quota": {
    size: 1,
    flags: () => ["--quota-backend-bytes=10000000"],
    async inject(scene) {
      await scene.putSmallKeys(1000);
      for (let count = 0; count < 9; count++) await scene.put(`/uploads/${count}`, 950_000);
      await scene.operator.do("cairn ctl del --prefix /uploads/");
    },
    cause: /^m1 uses \d+% of its.*sample: \/uploads\/ [89]\.\d MB of deleted keys/,
    command: COMPACT,
  },
  "the cluster awaits a restore": {
    size: 1,
    async inject({ cluster, leader, operator }) {
      await operator.do("cairn ctl put key value; cairn ctl snapshot save FILE");
      await leader.terminate();
      leader.wipe();
      leader.spawn([...cluster.flagsOf("new"), "--await-restore"]);
    },
    cause: /^The cluster serves no keys, because it was started with --await-restore/,
    command: "cairn ctl restore --snapshot",
    answer: "--yes",
  },
  "the directory of the certificates loses its permissions": {
    ...WITH_TLS,
    obeysModes: true,
    inject: (scene) => scene.chmod(tlsDirectory(scene.leader), 0),
    cause: UNUSABLE,
    remedy: /its permissions/,
  },
  "a renewal installs a key that cannot be read": {
    ...WITH_TLS,
    obeysModes: true,
    inject(scene) {
      const { cert, key } = scene.authority.issue("renewed");
      const directory = tlsDirectory(scene.leader);
      install(directory, { key }, 0);
      install(directory, { cert });
      scene.chmod(`${directory}/key.pem`, 0);
    },
    cause: UNUSABLE,
  },
  "a certificate is renewed without its key": {
    ...WITH_TLS,
    inject(scene) {
      const { cert, key } = scene.authority.issue("renewed");
      install(tlsDirectory(scene.leader), { cert });
      scene.onHeal(() => install(tlsDirectory(scene.leader), { key }));
    },
    cause: UNUSABLE,
  },
  "a renewed certificate is not valid yet": {
    tls: true,
    inject(scene) {
      const directory = tlsDirectory(scene.follower);
      install(directory, scene.authority.issue("early", [1, 100]));
      scene.onHeal(() => install(directory, scene.authority.issue("server")));
    },
    cause: /^FOLLOWER does not respond .*current time \S+ is before/,
    remedy: /^The certificate is not valid yet\. Compare the clocks/,
    seenBy: { leader: null, follower: null, other: null },
  },
  "the certificate of --auto-tls has expired": {
    size: 1,
    flags: (member) => [...urlFlags(member), "--auto-tls"],
    async inject(scene) {
      const directory = `${scene.leader.dataDirectory}/fixtures/client`;
      install(directory, scene.authority.issue("", [-400, -35]));
      scene.operator.doctorFlags += ` --insecure-skip-tls-verify`;
      scene.operator.environment.ETCDCTL_ENDPOINTS = `https://${scene.leader.endpoint}`;
      scene.onHeal(() => {
        scene.operator.environment.ETCDCTL_INSECURE_SKIP_TLS_VERIFY = "true";
        rmSync(directory, { recursive: true });
        return scene.restart(scene.leader);
      });
    },
    cause: /^The certificate for clients on m1 expired/,
    remedy: /delete fixtures\/client in the member's data directory, and restart it/,
  },
  "the data directory loses its permissions": {
    size: 1,
    obeysModes: true,
    inject: (scene) => scene.chmod(`${scene.leader.dataDirectory}/member`, 0),
    cause: /^m1 is still running, but its files cannot be written.*EACCES/,
    remedy: /the permissions/,
  },
  "the volume of a follower is not mounted": {
    ...RETURNS,
    async inject(scene) {
      const { cluster, follower } = scene;
      await follower.terminate();
      renameSync(follower.dataDirectory, `${follower.dataDirectory}.volume`);
      follower.spawn(cluster.flagsOf("new"));
      await follower.waitForEnd();
      expect(follower.log()).toMatch(/already been bootstrapped.*volume mounted.*member replace/);
      scene.onHeal(() => {
        rmSync(follower.dataDirectory, { recursive: true, force: true });
        renameSync(`${follower.dataDirectory}.volume`, follower.dataDirectory);
        cluster.restart(follower);
      });
    },
    cause: /^FOLLOWER does not respond/,
    also: ONE_MORE_FAILURE,
    seenBy: { follower: null },
  },
};

/**
 * Incidents that leave the exit status alone. The doctor must print `note`, and withhold "All is well". Unless the
 * application `isServed`, its calls fail until the cluster is healed.
 */
const NOTES = {
  "an application has a certificate of the previous CA": {
    inject(scene) {
      scene.application = { ...new Authority("previous").issue("app"), ca: scene.authority.ca };
      scene.onHeal(() => (scene.application = scene.authority.issue("app")));
    },
    note: /m1 rejected 127\.0\.0\.1:\d+ .*certificate signed by unknown authority/,
  },
  "the certificate of an application has expired": {
    inject(scene) {
      scene.application = scene.authority.issue("app", [-100, -1]);
      scene.onHeal(() => (scene.application = scene.authority.issue("app")));
    },
    note: /m1 rejected .*current time \S+ is after \d{4}-/,
  },
  "the certificate of an application is not valid yet, and warnings are not logged": {
    flags: () => ["--log-level=error"],
    inject(scene) {
      scene.application = scene.authority.issue("app", [1, 100]);
      scene.onHeal(() => (scene.application = scene.authority.issue("app")));
    },
    note: /m1 rejected .*current time \S+ is before \d{4}-.*\n.*Compare the clocks/,
  },
  "a newer version of TLS locks out an application": {
    flags: () => ["--tls-min-version=TLS1.3"],
    inject(scene) {
      scene.application.maxVersion = "TLSv1.2";
      scene.onHeal(() => delete scene.application.maxVersion);
    },
    note: /m1 rejected .*unsupported versions/,
  },
  "the password of an application is changed": {
    async inject(scene) {
      await scene.addApplicationUser();
      await scene.operator.do("echo two | cairn ctl user passwd app --interactive=false");
      scene.application.auth = "app:one";
      scene.onHeal(() => (scene.application.auth = "app:two"));
    },
    note: /m1 rejected the user app at .*authentication failed/,
  },
  "an application loses its permission": {
    async inject(scene) {
      await scene.addApplicationUser();
      await scene.operator.do("cairn ctl user revoke-role app app");
      scene.onHeal(() => scene.operator.do("cairn ctl user grant-role app app"));
    },
    note: /m1 rejected the user app at .*permission denied/,
  },
  "the disk of the audit log is full": {
    flags: ({ dataDirectory }, scene) => [
      ...scene.mount(`${dataDirectory}.audit`, "size=64k"),
      `--audit-log=${dataDirectory}.audit/log`,
    ],
    inject: (scene) => scene.fillDisk(`${scene.leader.dataDirectory}.audit`),
    isServed: true,
    note: /m1 logged an error .*failed to write to the audit log.*ENOSPC/,
  },
  "a member advertises a wrong port": {
    async inject(scene) {
      await scene.restart(scene.leader, "--advertise-client-urls=https://127.0.0.1:1");
      scene.onHeal(() => scene.restart(scene.leader));
    },
    isServed: true,
    note: /but not at https:\/\/127\.0\.0\.1:1, which it advertises: connection refused/,
  },
};

const HEALTHY = {
  "an idle cluster with authentication": {
    flags: () => CHEAP_LOGINS,
    async prepare(scene) {
      await scene.enableAuthentication();
      await scene.operator.do("cairn ctl user add guest:secret");
      const reportsFor = async (name) => {
        const login = { name, password: "secret" };
        const { ok } = await scene.leader.client.unary(method("Auth", "Authenticate"), login);
        const headers = ok ? { authorization: ok.token } : {};
        const url = `http://${scene.leader.endpoint}/debug/vars?reports=own`;
        return "reports" in (await (await fetch(url, { headers })).json());
      };
      expect(await Promise.all(["root", "guest", "nobody"].map(reportsFor))).toEqual([
        true,
        false,
        false,
      ]);
    },
  },
  "a busy cluster": {
    async prepare(scene) {
      let isBusy = true;
      const write = async (_, writer) => {
        for (let count = 0; isBusy && count < 1000; count++)
          await scene.put(`/busy/${writer}`, 100);
      };
      const writers = Promise.all(Array.from({ length: 64 }, write));
      scene.onHeal(() => {
        isBusy = false;
        return writers;
      });
      await scene.eventually(async () =>
        expect((await scene.page("/cluster")).revision).toBeGreaterThan(5000),
      );
    },
  },
  "distant members with timeouts to match": {
    proxied: true,
    flags: () => ["--heartbeat-interval=250", "--election-timeout=2500"],
    async prepare(scene) {
      await scene.hold("distant", scene.cluster.members, { strength: 150 });
      await scene.eventually(async () =>
        expect((await scene.operator.report()).notes).toMatchObject([{ check: "network" }]),
      );
    },
  },
  "a cluster just after a rolling restart": {
    async prepare({ cluster, operator }) {
      for (const member of cluster.members) {
        await member.terminate();
        cluster.restart(member);
        await cluster.waitHealthy();
      }
      expect((await operator.report()).findings.map(({ check }) => check)).not.toContain("peers");
    },
  },
};

async function checkDiagnosis(scene, { cause, also = cause, seenBy = {}, remedy = /./ }) {
  const named = ({ source }) =>
    new RegExp(source.replace(/LEADER|FOLLOWER|OTHER/g, (role) => scene[role.toLowerCase()].name));
  const check = (texts, pattern) => {
    expect(texts[0]).toMatch(named(pattern));
    expect(texts.filter((text) => !named(pattern).test(text) && !named(also).test(text))).toEqual(
      [],
    );
  };
  let first;
  await scene.eventually(async () => {
    const { findings } = await scene.operator.report();
    check(
      findings.map(({ what }) => what),
      cause,
    );
    [first] = findings;
  });
  for (const role of ["leader", "follower", "other"]) {
    if (scene[role] === undefined || seenBy[role] === null) continue;
    await scene.eventually(async () => {
      const { findings } = await scene.page("/cluster", scene[role]);
      check(
        findings.map(({ text }) => text),
        seenBy[role] ?? cause,
      );
    });
  }
  expect(first.remedy).toMatch(remedy);
  return first.remedy;
}

async function runPrintedCommand(scene, remedy, { command: start = "", answer = "" }) {
  const printed = remedy.match(new RegExp(PRINTED_COMMAND, "g")) ?? [];
  if (start === null || (start === "" && printed.length === 0)) return;
  let command = printed.find((each) => each.startsWith(start));
  expect(command, remedy).toBeDefined();
  if (command.includes("REVISION"))
    command = command.replace("REVISION", (await scene.page("/cluster")).revision);
  const { dataDirectory } = scene.follower ?? scene.leader;
  await scene.operator.do(`${command.replace("DIR", `'${dataDirectory}'`)} ${answer}`);
}

for (const [name, fault] of Object.entries(FAULTS)) {
  long.needs("root", "strace", "setpriv").test.concurrent(name, async () => {
    await using scene = new Scene();
    await scene.start(fault);
    await fault.inject(scene);
    const remedy = await checkDiagnosis(scene, fault);
    await runPrintedCommand(scene, remedy, fault);
    await scene.heal();
    // A disk shows that it has recovered only when it syncs. With authentication, these writes would be rejected.
    if (scene.headers.authorization === undefined) scene.keepWriting(10);
    await scene.expectWell();
  });
}

for (const [name, healthy] of Object.entries(HEALTHY)) {
  long.test.concurrent(`no finding: ${name}`, async () => {
    await using scene = new Scene();
    await scene.start(healthy);
    await healthy.prepare(scene);
    await scene.expectWell();
  });
}

for (const [name, incident] of Object.entries(NOTES)) {
  long.needs("root").test.concurrent(`a note: ${name}`, async () => {
    await using scene = new Scene();
    await scene.start({ ...WITH_TLS, ...incident });
    await incident.inject(scene);
    await scene.eventually(async () => {
      expect(await scene.callAsApplication()).toBe(incident.isServed === true);
      const text = await scene.operator.do("cairn ctl doctor");
      expect(text).toMatch(incident.note);
      expect(text).not.toMatch(/All is well|secret-key/);
    });
    await scene.heal();
    await scene.expectWell(async () => expect(await scene.callAsApplication()).toBe(true));
  });
}

long.test.concurrent("all is well beside probes, expired tokens and other doctors", async () => {
  await using scene = new Scene();
  await scene.start(WITH_TLS);
  await scene.addApplicationUser();
  const { operator, authority, cluster, application } = scene;
  await operator.do("cairn ctl user add admin:secret; cairn ctl user grant-role admin root");
  expect(await scene.callAsApplication({ ca: authority.ca })).toBe(false);
  const headers = { authorization: "expired.1" };
  expect(await scene.callAsApplication({ ...application, headers })).toBe(false);
  install(`${cluster.directory}/probe`, authority.issue(""));
  await operator.do(`cairn ctl doctor; ETCDCTL_USER=app:one cairn ctl doctor
    export ETCDCTL_CERT=probe/cert.pem ETCDCTL_KEY=probe/key.pem; unset ETCDCTL_USER
    cairn ctl endpoint health; ! cairn ctl doctor`);
  expect(await operator.do("cairn ctl doctor")).not.toContain("rejected");
  await scene.eventually(async () =>
    expect(await operator.do("cairn ctl doctor")).toContain("All is well"),
  );
});

long
  .needs("root", "setpriv")
  .test.concurrent("a note: the files of a stopped member cannot be written", async () => {
    await using scene = new Scene();
    await scene.start({ size: 1 });
    const { dataDirectory } = scene.leader;
    await scene.leader.terminate();
    const command = [
      ...WITHOUT_OVERRIDE,
      ...cairnCommand("ctl"),
      "doctor",
      `--data-dir=${dataDirectory}`,
    ];
    const doctor = () => scene.operator.do(command.map((word) => `'${word}'`).join(" "));
    scene.chmod(`${dataDirectory}/member/snap/db`, 0o400);
    expect(await doctor()).toMatch(
      /^NOTE .*EACCES.*snap\/db.*\n.*permissions.*\nNo check has failed/,
    );
    await scene.heal();
    expect(await doctor()).toStartWith("All is well");
    const asRoot = (command) =>
      scene.operator.do(`${command}; cairn ctl doctor --data-dir='${dataDirectory}'`);
    expect(await asRoot(`chown -R 65534 '${dataDirectory}'`)).toStartWith("All is well");
    expect(await asRoot(`chown 0 '${dataDirectory}/member/snap/db'`)).toMatch(
      /^NOTE .*db belongs to user 0/,
    );
  });

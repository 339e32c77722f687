// A cluster with authentication that the cells of one column share, and the cells themselves.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { rangeOfPrefix, utf8, utf8Text } from "../../../src/base/bytes.ts";
import { Client } from "../../../src/client/index.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { CTL_TIMEOUTS, WAIT_MS } from "../../support/limits.ts";
import { MemberProcess, probe } from "../../support/member-process.ts";
import { freePort, spawnMember, startMember } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";
import { Relay } from "./relay.ts";

const FLAGS = ["--bcrypt-cost=4", "--unsafe-no-fsync"];
const TXN_OPERATIONS = 128;

export class Site {
  directory = mkdtempSync(join(tmpdir(), "cairn-circumstances-"));
  /** The prefix that the proxy adds, if there is one. */
  namespace = "";
  /** Port of the proxy, or null if commands connect directly. */
  proxyPort = null;
  /** The relays that lead to members. */
  relays = [];
  #cleanups = [];
  #cellCount = 0;
  #other = null;

  async start({ hasUsers = true } = {}) {
    await this.startVoter();
    const [clock, endpoints] = [new BunClock(), [this.voter.endpoint]];
    const login = { user: "root", password: "pw", dialTimeoutMs: WAIT_MS };
    this.root = new Client({ clock, endpoints, ...login });
    this.#cleanups.push(() => this.root.close());
    if (!hasUsers) return;
    const { auth } = this.root;
    for (const name of ["root", "app"]) {
      await auth.userAdd({ name, password: "pw" });
      await auth.roleAdd({ name });
      await auth.userGrantRole({ user: name, role: name });
    }
    for (const prefix of ["/t/", "/ns/t/"]) {
      const perm = { permType: 2, ...rangeOfPrefix(utf8(prefix)) };
      await auth.roleGrantPermission({ name: "app", perm });
    }
    await auth.authEnable({});
    await this.root.logIn();
  }

  async startVoter() {
    const { directory, voter } = this;
    const member = await startMember({
      kind: "cairn",
      flags: FLAGS,
      directory,
      ports: voter?.ports,
    });
    this.#cleanups.push(() => member.kill());
    this.voter = member;
  }

  /** Adds a learner, and returns its client port. */
  async addLearner() {
    const ports = { client: await freePort(), peer: await freePort() };
    const [first, second] = [this.voter.ports, ports].map(({ peer }) => `http://127.0.0.1:${peer}`);
    await this.root.cluster.memberAdd({ peerURLs: [second], isLearner: true });
    const joining = [
      `--initial-cluster=m1=${first},m2=${second}`,
      "--initial-cluster-state=existing",
    ];
    const flags = [...FLAGS, "--name=m2", ...joining];
    const learner = spawnMember(
      { kind: "cairn", flags },
      mkdtempSync(`${this.directory}/m2`),
      ports,
    );
    this.#cleanups.push(() => learner.kill());
    await learner.waitFor(
      "the learner",
      async () => (await probe(`${learner.url}/readyz?exclude=non_learner`)) !== null,
    );
    return ports.client;
  }

  /** Returns a relay to each of these ports of members. */
  async openRelays(ports) {
    const relays = await Promise.all(ports.map((port) => this.openRelay(port)));
    this.relays.push(relays);
    return relays;
  }

  async openRelay(port) {
    const relay = await Relay.open(port);
    this.#cleanups.push(() => relay.close());
    return relay;
  }

  async startProxy(ports) {
    const endpoints = (await this.openRelays(ports)).map(({ endpoint }) => endpoint);
    this.proxyPort = await freePort();
    const address = `127.0.0.1:${this.proxyPort}`;
    const flags = [
      `--listen-addr=${address}`,
      `--endpoints=${endpoints}`,
      `--namespace=${this.namespace}`,
    ];
    const proxy = new MemberProcess({
      command: [...cairnCommand("server"), "grpc-proxy", "start", ...flags],
      directory: this.directory,
      logPath: join(this.directory, "proxy.log"),
    });
    this.#cleanups.push(() => proxy.kill());
    await proxy.waitForLog(/started gRPC proxy/);
  }

  /** `ports` are those of the members. */
  async openCell(ports) {
    const relays =
      this.proxyPort === null
        ? await this.openRelays(ports)
        : [await this.openRelay(this.proxyPort)];
    return new Cell(this, `/t/${++this.#cellCount}-cell/`, relays);
  }

  /** Returns a cell with the same prefix in a second cluster, which no circumstance disturbs. */
  async openOtherCell({ prefix }) {
    if (this.#other === null) {
      this.#other = new Site();
      this.#cleanups.push(() => this.#other[Symbol.asyncDispose]());
      await this.#other.start();
    }
    return new Cell(this.#other, prefix, [this.#other.voter]);
  }

  /** Starts `cairn ctl`. The result has the output so far, and `done`. */
  spawn(args) {
    const command = [...cairnCommand("ctl"), ...CTL_TIMEOUTS, "--keepalive-time=1h", ...args];
    const child = Bun.spawn(command, {
      cwd: this.directory,
      env: { PATH: process.env.PATH },
      stderr: "pipe",
    });
    this.#cleanups.push(() => child.kill("SIGKILL"));
    const run = { child, stdout: "", stderr: "", hasEnded: false };
    const read = async (name) => {
      for await (const chunk of child[name]) run[name] += Buffer.from(chunk);
    };
    run.done = Promise.all([read("stdout"), read("stderr"), child.exited]).then(() => {
      run.hasEnded = true;
    });
    return run;
  }

  /** Runs a command as root, directly on the voter. */
  async ctl(...args) {
    const run = this.spawn([`--endpoints=${this.voter.endpoint}`, "--user=root:pw", ...args]);
    await run.done;
    if (run.child.exitCode !== 0) throw new Error(`${args.join(" ")}: ${run.stderr}`);
    return run.stdout;
  }

  /** Returns the keys with a prefix, without that prefix. */
  async read(prefix) {
    const { kvs } = await this.root.kv.range(rangeOfPrefix(utf8(prefix)));
    const pairs = kvs.map(({ key, value }) => [
      utf8Text(key).slice(prefix.length),
      utf8Text(value),
    ]);
    return Object.fromEntries(pairs);
  }

  /** Writes keys below a prefix, and returns the revision. */
  async write(prefix, pairs) {
    const puts = Object.entries(pairs).map(([key, value]) => ({
      request_put: { key: utf8(prefix + key), value: utf8(value) },
    }));
    let header;
    while (puts.length > 0) {
      ({ header } = await this.root.kv.txn({ success: puts.splice(0, TXN_OPERATIONS) }));
    }
    return header.revision;
  }

  async [Symbol.asyncDispose]() {
    for (const cleanUp of this.#cleanups.reverse()) await cleanUp();
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** One operation in one circumstance, with its own keys and its own relays. */
class Cell {
  /** The bytes that the command has been sent. */
  received = "";

  constructor(site, prefix, relays) {
    Object.assign(this, { site, prefix, relays, root: site.root });
    this.endpoints = relays.map(({ endpoint }) => endpoint).join();
    /** The cell's prefix as the members see it. */
    this.stored = site.namespace + prefix;
  }

  key(name) {
    return utf8(this.stored + name);
  }

  read(folder) {
    return this.site.read(this.stored + folder);
  }

  write(folder, pairs) {
    return this.site.write(this.stored + folder, pairs);
  }

  async count(folder) {
    const request = { ...rangeOfPrefix(this.key(folder)), count_only: true };
    return (await this.root.kv.range(request)).count;
  }

  /** Waits for a condition, or for the end of the command. */
  until(condition) {
    return until(async () => this.run.hasEnded || (await condition()));
  }
}

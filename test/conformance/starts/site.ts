/** Three members of one program, and the data directories from which each cell begins. */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../support/cluster/ports.ts";
import { CTL_TIMEOUTS, WAIT_MS } from "../../support/limits.ts";
import { isHealthy, MemberProcess, probe } from "../../support/member-process.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";

const ALL = [0, 1, 2];
const PEERS = [1, 2];
const ALL_KEYS = { key: btoa("\0"), range_end: btoa("\0") };

export class Site {
  readonly members: MemberProcess[] = [];
  readonly #root = mkdtempSync(join(tmpdir(), "cairn-starts-"));
  readonly #commandOf;
  readonly #urls: string[];
  readonly #origins = new Set<string>();
  #startCount = 0;

  /** `commandOf` returns the command for "server", "ctl" or "util". */
  static async create(commandOf): Promise<Site> {
    const urls = [];
    while (urls.length < 8) urls.push(`http://127.0.0.1:${await freePort()}`);
    return new Site(commandOf, urls);
  }

  constructor(commandOf, urls) {
    this.#commandOf = commandOf;
    this.#urls = urls;
  }

  /** Starts m0 twice. `onStep` is called after each start, and after the return of the peers between them. */
  async run(cell: string, onStep: (step: string) => Promise<void>): Promise<void> {
    const [origin, directory, list, state, force, peers] = cell.split(" ");
    await this.#clear();
    if (!this.#origins.has(origin)) await this.#build(origin);
    await this.#placeData(origin, directory);
    const startPeers = () => PEERS.map((i) => this.#start(i, ALL));
    if (peers === "healthy") {
      startPeers();
      await this.#put(1, "d");
    }
    const listed = { itself: [0], all: ALL, stale: [0, 3, 4] }[list];
    const flags = [`--initial-cluster-state=${state}`, `--force-new-cluster=${force === "forced"}`];
    this.#start(0, listed, ...flags);
    await onStep("first start");
    if (peers === "returning") {
      startPeers();
      await onStep("peers return");
    }
    await this.members[0].kill();
    this.#start(0, listed, ...flags);
    await onStep("second start");
  }

  /** Describes m0 and its peers. */
  async observe() {
    const [member, ...peers] = await Promise.all(ALL.map((i) => this.#stateOf(i)));
    const isReady = (await probe(`${this.#clientUrl(0)}/readyz`)) !== null;
    return `${member}, ${isReady ? "ready" : "not ready"}; peers: ${[...new Set(peers)].sort().join(", ")}`;
  }

  doctor() {
    return this.#tool("ctl", "doctor", `--endpoints=${this.#clientUrl(0)}`);
  }

  async remove(): Promise<void> {
    await this.#clear();
    rmSync(this.#root, { recursive: true });
  }

  async #stateOf(i: number): Promise<string> {
    if (this.members[i] === undefined) return "gone";
    const response = await this.#call(i, "kv/range", ALL_KEYS);
    if (response === null) return this.members[i].isRunning ? "waits" : "exits";
    const keys = JSON.parse(response).kvs?.map(({ key }) => atob(key));
    return `serves ${keys?.join("") ?? "nothing"}`;
  }

  /** The old copy has the key a, the snapshot also b, and the intact directories also c. Healthy peers add d. */
  async #build(origin: string): Promise<void> {
    const founders = origin === "founded" ? ALL : [0];
    for (const i of founders) this.#start(i, founders);
    await this.#put(0, "a");
    await this.#stop();
    this.#copy("m0", `${origin}/old-copy`);
    for (const i of founders)
      this.#start(i, founders, `--force-new-cluster=${origin === "recovered"}`);
    await this.#put(0, "b");
    for (const i of ALL.slice(founders.length)) {
      await this.#succeed(
        "ctl",
        ...this.#ctlFlags(),
        "member",
        "add",
        `m${i}`,
        `--peer-urls=${this.#urls[i]}`,
      );
      const member = this.#start(i, ALL.slice(0, i + 1), "--initial-cluster-state=existing");
      await member.waitFor("its health", () => isHealthy(this.#clientUrl(i)));
    }
    await this.#succeed("ctl", ...this.#ctlFlags(), "snapshot", "save", `${origin}/snapshot`);
    for (const i of ALL) await this.#put(i, "c");
    await this.#stop();
    for (const i of ALL) this.#copy(`m${i}`, `${origin}/m${i}`);
    await this.#clear();
    this.#origins.add(origin);
  }

  async #placeData(origin: string, directory: string): Promise<void> {
    const restored = { "restored-alone": [0], "restored-with-peers": ALL }[directory] ?? [];
    for (const i of restored)
      await this.#succeed(
        "util",
        "snapshot",
        "restore",
        `${origin}/snapshot`,
        ...this.#identity(i, restored),
      );
    for (const i of PEERS) if (!restored.includes(i)) this.#copy(`${origin}/m${i}`, `m${i}`);
    if (directory === "intact") this.#copy(`${origin}/m0`, "m0");
    if (directory === "old-copy") this.#copy(`${origin}/old-copy`, "m0");
    if (directory !== "foreign") return;
    this.#start(0, [0], "--initial-cluster-token=foreign");
    await this.#put(0, "x");
    await this.#stop();
  }

  #identity(i: number, listed: number[]): string[] {
    return [
      `--name=m${i}`,
      `--data-dir=m${i}`,
      `--initial-advertise-peer-urls=${this.#urls[i]}`,
      `--initial-cluster=${listed.map((j) => `m${j}=${this.#urls[j]}`)}`,
    ];
  }

  #start(i: number, listed: number[], ...flags: string[]): MemberProcess {
    const command = [
      ...this.#commandOf("server"),
      ...this.#identity(i, listed),
      `--listen-peer-urls=${this.#urls[i]}`,
      `--listen-client-urls=${this.#clientUrl(i)}`,
      `--advertise-client-urls=${this.#clientUrl(i)}`,
      "--strict-reconfig-check=false",
      ...flags,
    ];
    const logPath = join(this.#root, `${++this.#startCount}-m${i}.log`);
    this.members[i] = new MemberProcess({ command, directory: this.#root, logPath });
    return this.members[i];
  }

  async #stop(): Promise<void> {
    for (const member of this.members.splice(0)) await member.stop();
  }

  async #clear(): Promise<void> {
    await Promise.all(this.members.splice(0).map((member) => member.kill()));
    for (const i of ALL) rmSync(join(this.#root, `m${i}`), { recursive: true, force: true });
  }

  #copy(from: string, to: string): void {
    cpSync(join(this.#root, from), join(this.#root, to), { recursive: true });
  }

  #clientUrl(i: number): string {
    return this.#urls[5 + i];
  }

  #ctlFlags(): string[] {
    return [`--endpoints=${this.#clientUrl(0)}`, ...CTL_TIMEOUTS];
  }

  #call(i: number, path: string, request: object): Promise<string | null> {
    return probe(`${this.#clientUrl(i)}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(request),
    });
  }

  #put(i: number, key: string): Promise<void> {
    return until(async () => (await this.#call(i, "kv/put", { key: btoa(key) })) !== null);
  }

  #tool(role: string, ...args: string[]) {
    return runProgram({
      cmd: [...this.#commandOf(role), ...args],
      cwd: this.#root,
      limitMs: WAIT_MS,
    });
  }

  async #succeed(role: string, ...args: string[]): Promise<void> {
    const { code, stderr } = await this.#tool(role, ...args);
    if (code !== 0) throw new Error(stderr);
  }
}

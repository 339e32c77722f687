/** Stand-ins for the machines of members, each with one resource that can be limited while the member runs. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { mountSmallDisk, type SmallDisk } from "../../../support/cluster/small-disk.ts";
import type { Host } from "../cluster.ts";
import { run } from "./system.ts";

const GROUPS = "/sys/fs/cgroup";
const IS_VERSION_2 = existsSync(`${GROUPS}/cgroup.controllers`);
const VOLUME_BYTES = 4 * 2 ** 30;
const READ_BYTES_MAX = 128 << 10;
const CPU_PERIOD_MICROSECONDS = 100_000;

/** A network namespace with one link for clients and one for peers. The benchmark's own namespace routes. */
export class NetworkHost implements Host {
  readonly clientAddress: string;
  readonly peerAddress: string;
  readonly wrapper: readonly string[];
  readonly #name: string;

  constructor(at: number) {
    this.#name = `host${at}`;
    run(`ip netns add ${this.#name}`);
    run(`ip -n ${this.#name} link set lo up`);
    this.clientAddress = this.#addLink("client", `10.1.${at}`);
    this.peerAddress = this.#addLink("peer", `10.2.${at}`);
    run(`ip -n ${this.#name} route add 10.2.0.0/16 via 10.2.${at}.1`);
    this.wrapper = ["nsenter", `--net=/run/netns/${this.#name}`];
  }

  /** Limits the link to the peers in each direction. */
  limitLink(megabitsPerSecond: number): void {
    const queue = `root tbf rate ${megabitsPerSecond}mbit burst 32k latency 100ms`;
    run(`tc qdisc add dev ${this.#name}peer ${queue}`);
    run(`tc -n ${this.#name} qdisc add dev peer0 ${queue}`);
  }

  remove(): void {
    for (const link of ["client", "peer"]) run(`ip link delete ${this.#name}${link}`);
    run(`ip netns delete ${this.#name}`);
  }

  #addLink(link: string, network: string): string {
    const name = this.#name;
    run(`ip link add name ${name}${link} type veth peer name ${link}0 netns ${name}`);
    run(`ip address add ${network}.1/24 dev ${name}${link}`);
    run(`ip link set ${name}${link} up`);
    run(`ip -n ${name} address add ${network}.2/24 dev ${link}0`);
    run(`ip -n ${name} link set ${link}0 up`);
    return `${network}.2`;
  }
}

/** A control group of version 1 or 2. */
class GroupHost implements Host {
  readonly wrapper: readonly string[];
  readonly #path: string;

  constructor(controller: string, directory: string) {
    const top = IS_VERSION_2 ? GROUPS : `${GROUPS}/${controller}`;
    this.#path = `${top}/cairn-compare-${process.pid}-${basename(directory)}`;
    mkdirSync(this.#path);
    this.wrapper = ["sh", "-c", `echo $$ > ${this.#path}/cgroup.procs && exec "$@"`, "sh"];
  }

  protected set(file: string, value: string): void {
    writeFileSync(`${this.#path}/${file}`, value);
  }

  remove(): void {
    // After an interrupt, the member may still be exiting.
    const isUsed = () => readFileSync(`${this.#path}/cgroup.procs`, "utf8") !== "";
    for (let waits = 0; waits < 100 && isUsed(); waits++) Bun.sleepSync(50);
    rmdirSync(this.#path);
  }
}

export class CpuHost extends GroupHost {
  constructor(_at: number, directory: string) {
    super("cpu", directory);
  }

  limitCpu(cores: number): void {
    this.set(
      IS_VERSION_2 ? "cpu.max" : "cpu.cfs_quota_us",
      String(cores * CPU_PERIOD_MICROSECONDS),
    );
  }
}

/** An ext4 volume at the member's data directory. */
export class VolumeHost extends GroupHost {
  readonly volume: SmallDisk;
  readonly #directory: string;

  constructor(_at: number, directory: string) {
    const volume = mountSmallDisk(directory, VOLUME_BYTES);
    if (volume === null) throw new Error("cannot mount an ext4 volume on a loop device");
    super("blkio", directory);
    this.volume = volume;
    this.#directory = directory;
  }

  /** Removes the files of a stopped member from the page cache, and limits its reads from then on. */
  makeCold(readsPerSecond: number): void {
    run("sync --file-system", this.#directory);
    run("find", this.#directory, ..."-type f -exec dd if={} iflag=nocache count=0 ;".split(" "));
    const device = run("mountpoint --fs-devno", this.#directory);
    const bytesPerSecond = readsPerSecond * READ_BYTES_MAX;
    if (IS_VERSION_2)
      this.set("io.max", `${device} riops=${readsPerSecond} rbps=${bytesPerSecond}`);
    else {
      this.set("blkio.throttle.read_iops_device", `${device} ${readsPerSecond}`);
      this.set("blkio.throttle.read_bps_device", `${device} ${bytesPerSecond}`);
    }
  }

  override remove(): void {
    this.volume.thaw();
    this.volume.unmount();
    super.remove();
  }
}

/** Stand-ins for the machines of members, each with one resource that can be limited while the member runs. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { mountSmallDisk, type SmallDisk } from "../../../support/cluster/small-disk.ts";
import { run } from "../../../support/faults/system.ts";
import type { Host } from "../cluster.ts";

const GROUPS = "/sys/fs/cgroup";
const IS_VERSION_2 = existsSync(`${GROUPS}/cgroup.controllers`);
const VOLUME_BYTES = 4 * 2 ** 30;
const READ_BYTES_MAX = 128 << 10;
const CPU_PERIOD_MICROSECONDS = 100_000;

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

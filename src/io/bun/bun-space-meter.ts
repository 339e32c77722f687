/** Measures real file systems with `statfs`. */
import * as fs from "node:fs";
import { join } from "node:path";
import { type DiskSpace, type SpaceMeter, UNKNOWN_SPACE } from "../disk-space.ts";
import { libc } from "./libc.ts";

/** Linux counts blocks in `frsize`. `bsize` is only the preferred size of a transfer. */
type Statistics = fs.StatsFs & { readonly frsize?: number };

/** The types of btrfs, ZFS and bcachefs, which copy on write, and of NFS, which keeps a name for every open file. */
const WITHOUT_RESERVE: ReadonlySet<number> = new Set([0x9123683e, 0x2fc12fc1, 0xca451a4e, 0x6969]);
/** ext4 reports up to this many blocks as free that it gives to nobody, and at most a fiftieth of all. */
const INTERNAL_BLOCKS_MAX = 4096;
/** A trial takes all unreserved space for a moment, so it waits until little of that is left. */
const TRIAL_BELOW_BYTES = 128 << 20;
const TRIAL_BYTES = 1 << 20;

export class BunSpaceMeter implements SpaceMeter {
  /** Whether this process may use the blocks that are reserved for root, for the directories that have had a trial. */
  readonly #usesReserved = new Map<string, boolean>();

  read(directory: string): DiskSpace {
    try {
      const statistics = fs.statfsSync(directory);
      if (!this.#usesReserved.has(directory)) this.#tryReserved(directory, statistics);
      return spaceOf(statistics, this.#usesReserved.get(directory) === true);
    } catch {
      return UNKNOWN_SPACE;
    }
  }

  readInBackground(directory: string, done: (space: DiskSpace) => void): void {
    fs.statfs(directory, (error, statistics) => {
      done(error ? UNKNOWN_SPACE : spaceOf(statistics, this.#usesReserved.get(directory) === true));
    });
  }

  isShared(one: string, other: string): boolean {
    const [first, second] = [this.read(one), this.read(other)];
    // Directories with project quotas share a device, and subvolumes have devices of their own.
    if (first.capacityBytes !== second.capacityBytes) return false;
    if (!first.canReserve && first.freeBytes === second.freeBytes) return true;
    return fs.statSync(one).dev === fs.statSync(other).dev;
  }

  #tryReserved(directory: string, statistics: Statistics): void {
    const { freeBytes, canReserve } = spaceOf(statistics, false);
    const trialBytes = freeBytes + TRIAL_BYTES;
    if (!canReserve || freeBytes > TRIAL_BELOW_BYTES) return;
    if (spaceOf(statistics, true).freeBytes < trialBytes + TRIAL_BYTES) return;
    this.#usesReserved.set(directory, canAllocate(join(directory, "space-trial.tmp"), trialBytes));
  }
}

export function spaceOf(statistics: Statistics, usesReserved: boolean): DiskSpace {
  const { type, blocks, bfree, bavail, files, ffree } = statistics;
  // File systems without a fixed size report no blocks at all, or all ones, which arrive here as -1.
  if (!isKnown(blocks) || blocks === 0 || !isKnown(bavail)) return UNKNOWN_SPACE;
  const blockBytes = statistics.frsize || statistics.bsize;
  const withReserved = bfree - Math.min(INTERNAL_BLOCKS_MAX, Math.ceil(blocks / 50));
  return {
    freeBytes: Math.max(bavail, usesReserved ? withReserved : 0) * blockBytes,
    capacityBytes: blocks * blockBytes,
    freeInodes: files !== 0 && isKnown(files) && isKnown(ffree) ? ffree : Number.POSITIVE_INFINITY,
    canReserve: process.platform === "linux" && !WITHOUT_RESERVE.has(type >>> 0),
  };
}

function isKnown(count: number): boolean {
  return Number.isSafeInteger(count) && count >= 0;
}

function canAllocate(path: string, bytes: number): boolean {
  try {
    const descriptor = fs.openSync(path, "w", 0o600);
    try {
      fs.unlinkSync(path);
      return libc()?.fallocate(descriptor, 0, bytes) === 0;
    } finally {
      fs.closeSync(descriptor);
    }
  } catch {
    return false;
  }
}

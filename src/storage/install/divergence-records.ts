/**
 * Records the peers whose history differs from this member's, as empty files `member/diverged.ID.INDEX`. They are not
 * in the database, because a member must know them when that is corrupt, and a snapshot must not carry them along.
 */

import { hexId } from "../../base/hex-id.ts";
import { attempt, type Disk } from "../../io/index.ts";
import { OTHER_HISTORY } from "./compare-history.ts";

const FILE_NAME = /^diverged\.([0-9a-f]{1,16})\.(\d+)$/;

export class DivergenceRecords {
  /** For each diverged peer, an index at which the histories differed, or 0 if their terms did. */
  readonly #indexes = new Map<bigint, number>();
  readonly #disk: Disk;
  readonly #directory: string;

  constructor(disk: Disk, dataDirectory: string) {
    this.#disk = disk;
    this.#directory = `${dataDirectory}/member`;
    // A repair may begin with nothing but a log in a directory of its own.
    if (!disk.exists(this.#directory)) return;
    for (const name of disk.list(this.#directory)) {
      const match = FILE_NAME.exec(name);
      if (match !== null) this.#indexes.set(BigInt(`0x${match[1]}`), Number(match[2]));
    }
  }

  get indexes(): ReadonlyMap<bigint, number> {
    return this.#indexes;
  }

  peers(): bigint[] {
    return [...this.#indexes.keys()].sort((a, b) => (a < b ? -1 : 1));
  }

  /** If the file is missing or lost, the first comparison after a restart finds the divergence again. */
  add(peer: bigint, index: number): void {
    this.#indexes.set(peer, index);
    this.#change(peer, (path) => this.#disk.open(path, { create: true }).close());
  }

  remove(peer: bigint): void {
    this.#change(peer, (path) => this.#disk.remove(path));
    this.#indexes.delete(peer);
  }

  /** Returns why the database must not be repaired from a peer, or from the archive if `peer` is null. */
  repairObstacle(peer: bigint | null): string | null {
    if (peer !== null) return this.#indexes.has(peer) ? OTHER_HISTORY : null;
    return this.#indexes.size > 0
      ? "the members have diverged, and it may contain the other history"
      : null;
  }

  #change(peer: bigint, change: (path: string) => void): void {
    attempt(() => {
      change(`${this.#directory}/diverged.${hexId(peer)}.${this.#indexes.get(peer)}`);
      this.#disk.syncDirectoryInBackground(this.#directory, () => {});
    });
  }
}

/**
 * Keeps track of received snapshot files beside the database, and of those that still have to
 * become the state. The receiver adds files, the replacement installs them.
 *
 *   <index, 16 hex digits>.snap.db.part   arriving; worth nothing after a restart
 *   <index, 16 hex digits>.snap.db        whole, checked and durable, offered to raft
 *
 * Invariant: a file that raft accepted is not removed before it, or a newer one, has become the
 * database (etcd#18055: the clean-up of a second snapshot deleted the file that the first one was
 * about to open).
 */
import type { Disk } from "../../io/index.ts";
import type { StoreLoader } from "../../mvcc/index.ts";
import { removeStaged } from "./staged-file.ts";

const SUFFIX = ".snap.db";
const PART_SUFFIX = `${SUFFIX}.part`;
const NAME = /^([0-9a-f]{16})\.snap\.db$/;

export class ReceivedSnapshots {
  readonly directory: string;
  readonly disk: Disk;
  /** Indexes of the files that raft accepted. */
  readonly #taken = new Set<number>();
  /** Key index that the receiver built for the oldest of these files. */
  #loaded: { readonly index: number; readonly loader: StoreLoader } | null = null;

  constructor(disk: Disk, directory: string) {
    this.disk = disk;
    this.directory = directory;
  }

  pathOf(index: number): string {
    return `${this.directory}/${index.toString(16).padStart(16, "0")}${SUFFIX}`;
  }

  partPathOf(index: number): string {
    return `${this.directory}/${index.toString(16).padStart(16, "0")}${PART_SUFFIX}`;
  }

  isTaken(index: number): boolean {
    return this.#taken.has(index);
  }

  /** Returns the newest snapshot that raft accepted and that is not the state yet; 0 for none. */
  newestTaken(): number {
    return Math.max(0, ...this.#taken);
  }

  /** Records that raft accepted a file. `loader` holds its complete key index, if that was built. */
  take(index: number, loader: StoreLoader | null): void {
    this.#taken.add(index);
    if (loader !== null) this.#loaded = { index, loader };
  }

  /** Hands over the key index of a file, if there is one. That of a superseded file is freed. */
  claimLoader(index: number): StoreLoader | null {
    if (this.#loaded?.index !== index) this.discardLoader();
    const loader = this.#loaded?.loader ?? null;
    this.#loaded = null;
    return loader;
  }

  discardLoader(): void {
    this.#loaded?.loader.discard();
    this.#loaded = null;
  }

  /** Forgets the files up to `index`, because the state now includes them. */
  settle(index: number): void {
    for (const taken of [...this.#taken]) {
      if (taken > index) continue;
      this.#taken.delete(taken);
      this.discard(taken);
    }
  }

  /**
   * Removes a file that nobody will open. If this fails, the file only takes up space until the
   * next start.
   */
  discard(index: number): void {
    if (!this.#taken.has(index)) removeStaged(this.disk, this.pathOf(index));
  }

  /** Returns the indexes of all complete files, ascending. */
  present(): number[] {
    const found: number[] = [];
    for (const name of this.disk.list(this.directory)) {
      const index = Number.parseInt(NAME.exec(name)?.[1] ?? "", 16);
      if (Number.isSafeInteger(index)) found.push(index);
    }
    return found.sort((a, b) => a - b);
  }

  /** Returns the names of incomplete files. */
  parts(): string[] {
    return this.disk.list(this.directory).filter((name) => name.endsWith(PART_SUFFIX));
  }
}

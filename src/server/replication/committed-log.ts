/** Reads committed entries: from memory, or from the files of the log if they are older. */
import type { Steps } from "../../base/budget.ts";
import type { Disk } from "../../io/index.ts";
import type { Entry } from "../../raft/index.ts";
import { LogReader } from "../../wal/index.ts";
import type { RaftNode } from "./raft-node.ts";

export class CommittedLog {
  readonly #node: RaftNode;
  readonly #disk: Disk;
  readonly #directory: string;
  /** Reader that the next call may continue. */
  #reader: LogReader | null = null;

  constructor(node: RaftNode, disk: Disk, walDirectory: string) {
    this.#node = node;
    this.#disk = disk;
    this.#directory = walDirectory;
  }

  /**
   * Returns some entries after an index, at least one if there is any. Returns null if this member
   * does not have them any more. Throws DiskError.
   */
  *read(after: number, bytesMax: number): Steps<readonly Entry[] | null> {
    const { storage } = this.#node;
    const commit = this.#node.commit();
    if (after >= commit) return [];
    if (after + 1 >= storage.firstLoadedIndex()) {
      this.#reader = null;
      return storage.entries(after + 1, commit + 1, bytesMax);
    }
    const reader =
      this.#reader?.after === after
        ? this.#reader
        : new LogReader(this.#disk, this.#directory, after);
    // Another call may begin between the steps, and must not share the reader.
    this.#reader = null;
    const entries = yield* reader.read(commit);
    this.#reader = reader;
    return entries;
  }
}

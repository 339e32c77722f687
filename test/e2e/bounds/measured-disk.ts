/** A simulated disk whose own work and memory can be told apart from those of the member. */
import type { DiskFile, OpenOptions } from "../../../src/io/index.ts";
import { FaultDisk } from "../../../src/io/testing/fault-disk.ts";
import type { FileInode } from "../../../src/io/testing/fault-inode.ts";
import { BYTES_PER_OPERATION, counters, uncounted } from "./work-meter.ts";

export class MeasuredDisk extends FaultDisk {
  /** Removed files stay here, so that the sum does not depend on when they are collected. */
  readonly #files = new Set<FileInode>();

  constructor() {
    super();
    this.syncMode = "step";
  }

  /** Returns the memory that the contents of the files take in this process. */
  heapBytes(): number {
    let bytes = 0;
    for (const { view, durable, pending } of this.#files) {
      bytes += view.chunks.allocatedBytes() + durable.chunks.allocatedBytes();
      for (const change of pending) bytes += change.kind === "write" ? change.bytes.length : 0;
    }
    return bytes;
  }

  override open(path: string, options?: OpenOptions): DiskFile {
    const file = super.open(path, options);
    // This passes the file's inode to `leadsTo`.
    file.isCurrent();
    for (const name of ["readAt", "writeAt", "truncate", "preallocate", "syncNow"]) {
      const original = file[name].bind(file);
      file[name] = (buffer, offset, length = 0, position) => {
        counters.storage.add(length / BYTES_PER_OPERATION);
        return uncounted(() => original(buffer, offset, length, position));
      };
    }
    return file;
  }

  override leadsTo(path: string, inode: FileInode): boolean {
    if (!this.#files.has(inode)) {
      this.#files.add(inode);
      const commit = inode.commit.bind(inode);
      inode.commit = (end) => uncounted(() => commit(end));
    }
    return super.leadsTo(path, inode);
  }
}

import { DiskError } from "../../../io/index.ts";

export const MIB = 2 ** 20;

/** A file system that keeps only the sizes of its files, so that gigabytes cost nothing. */
export class SizedDisk {
  /** Space that is reported as free although it cannot be allocated, as under a user's quota. */
  overstatedBytes = 0;
  usedBytes = 0;
  canReserve = true;
  /** Error code with which files without a name refuse to change. */
  unlinkedError = null;
  openCount = 0;
  names = new Set();
  /** Background readings that the test has yet to complete. */
  readings = [];
  space = {
    isShared: (one, other) => one === other,
    read: () => ({
      freeBytes: this.capacityBytes - this.usedBytes + this.overstatedBytes,
      canReserve: this.canReserve,
    }),
    readInBackground: (_directory, done) => {
      const space = this.space.read();
      this.readings.push(() => done(space));
    },
  };

  constructor(capacityBytes) {
    this.capacityBytes = capacityBytes;
  }

  open(path, { create } = { create: true }) {
    if (!create || !path.startsWith("/"))
      throw new DiskError("open", path, "ENOENT", "no such file");
    this.names.add(path);
    this.openCount++;
    let sizeBytes = 0;
    const resize = (bytes) => {
      const isFull = bytes > sizeBytes && this.usedBytes + bytes - sizeBytes > this.capacityBytes;
      const code = (!this.names.has(path) && this.unlinkedError) || (isFull && "ENOSPC");
      if (code) throw new DiskError("write", path, code, "injected failure");
      this.usedBytes += bytes - sizeBytes;
      sizeBytes = bytes;
    };
    return {
      path,
      sizeBytes: () => sizeBytes,
      preallocate: (bytes) => resize(Math.max(bytes, sizeBytes)),
      // Truncating to a larger size makes a hole, which takes no space.
      truncate: (bytes) => resize(Math.min(bytes, sizeBytes)),
      close: () => this.openCount--,
    };
  }

  exists(path) {
    return this.names.has(path);
  }

  remove(path) {
    this.names.delete(path);
  }
}

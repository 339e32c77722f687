/** What a file system reports about itself. It may enforce less, for example because of a user's quota. */
export interface DiskSpace {
  /** Infinity if it is unknown. */
  readonly freeBytes: number;
  /** 0 if it is unknown. */
  readonly capacityBytes: number;
  /** Infinity if it is unknown. */
  readonly freeInodes: number;
  /** Whether an open file without a name can hold space for other files. It cannot on copy-on-write storage. */
  readonly canReserve: boolean;
}

export const UNKNOWN_SPACE: DiskSpace = {
  freeBytes: Number.POSITIVE_INFINITY,
  capacityBytes: 0,
  freeInodes: Number.POSITIVE_INFINITY,
  canReserve: false,
};

/** Measures the file systems of directories. Failures are reported as `UNKNOWN_SPACE`. */
export interface SpaceMeter {
  read(directory: string): DiskSpace;
  /** Reads on another thread, so that a disk that hangs does not block this one. */
  readInBackground(directory: string, done: (space: DiskSpace) => void): void;
  /** Returns whether two directories draw on the same free space. */
  isShared(one: string, other: string): boolean;
}

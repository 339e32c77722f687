/** Those whose log gives way to a full disk. */
export type LogHolder = "peer" | "archive";

/** Parts that read log entries after they were applied. The log keeps what they still need. */
export interface LogReader {
  /** Returns the last index that this reader no longer needs; Infinity if it needs nothing. */
  neededAfter(): number;
  /** Whom the log is kept for. The default is "peer". */
  readonly holder?: LogHolder;
  /** Returns true if the log must be kept even on a full disk. */
  isEssential?(): boolean;
  /**
   * Set if this reader may be far behind for long, and then reads files. Memory holds only as much for it
   * as for members that come back.
   */
  readonly isPatient?: boolean;
  /** Set for a reader that works in the background. Returns whether it has nothing left to do. */
  isIdle?(): boolean;
}

/** Returns the last index that no reader needs. */
export function neededAfter(readers: readonly LogReader[]): number {
  return Math.min(...readers.map((reader) => reader.neededAfter()));
}

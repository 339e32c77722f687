/** Port to the memory that this process uses. */
export interface ProcessMemory {
  /**
   * Returns the size in memory. This is a system call, so frequent callers should not use it each
   * time.
   */
  residentBytes(): number;
  /** Collects garbage and returns memory to the system. Blocks the whole process. */
  collect(): void;
  /** Frees garbage that was made recently, so that its memory is used again. This is many times faster. */
  collectYoung?(): void;
}

/** Keeps a restore within the memory limit, because neither a command nor a starting member has a guard. */
import { availableMemoryBytes, freeMemoryBytes, type ProcessMemory } from "./process-memory.ts";

/** Fraction of the remaining memory that garbage may fill. */
const GARBAGE_PART = 1 / 8;

/** The memory of the process in which a restore runs. */
export interface RestoreMemory {
  /** The limit from which the sizes of all buffers follow. */
  readonly limitBytes: number;
  /** Whether the restored file is in memory too. */
  readonly isInMemory?: boolean;
  /** Returns how much more the process can allocate. */
  readonly freeBytes?: () => number;
  /** Collects garbage if that is due, and returns whether memory is scarce. */
  readonly check?: () => boolean;
}

interface MemoryOptions {
  readonly memory: ProcessMemory;
  readonly memoryLimitBytes: number;
  readonly isInMemory?: boolean;
}

/** Other processes in the control group reduce the limit. */
export function restoreMemory({
  memory,
  memoryLimitBytes,
  isInMemory = false,
}: MemoryOptions): RestoreMemory {
  const limitBytes = availableMemoryBytes(memory, memoryLimitBytes);
  const freeBytes = (): number => freeMemoryBytes(memory, memoryLimitBytes);
  let collectAtBytes = 0;
  const check = (): boolean => {
    const bytes = memory.residentBytes();
    if (bytes < limitBytes / 2) return false;
    if (bytes >= collectAtBytes) {
      memory.collect();
      collectAtBytes = memory.residentBytes() + freeBytes() * GARBAGE_PART;
    }
    return true;
  };
  return { limitBytes, isInMemory, freeBytes, check };
}

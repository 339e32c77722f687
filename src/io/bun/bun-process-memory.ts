import { edenGC } from "bun:jsc";
import type { ProcessMemory } from "../process-memory.ts";

export class BunProcessMemory implements ProcessMemory {
  residentBytes(): number {
    return process.memoryUsage.rss();
  }

  collectYoung(): void {
    edenGC();
  }

  collect(): void {
    // Only a synchronous collection returns memory to the system.
    Bun.gc(true);
  }
}

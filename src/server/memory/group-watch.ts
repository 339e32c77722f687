/** Follows how much memory the other processes of the control group leave to this one. */
import type { ProcessMemory } from "../../io/index.ts";
import { type MemoryMarks, marksInGroup } from "./memory-marks.ts";

/** The group's statistics are more expensive to read than the size of the process. */
const READ_INTERVAL_MS = 250;
/** The same while over half of the group is free. */
const RELAXED_INTERVAL_MS = 1000;

export class GroupWatch {
  /** Limit of the whole group. */
  limitBytes = Number.POSITIVE_INFINITY;
  /** Marks for the memory of this process. */
  marks: MemoryMarks = marksInGroup(null, 0);
  readonly #memory: ProcessMemory;
  #nextReadMs = 0;

  constructor(memory: ProcessMemory) {
    this.#memory = memory;
  }

  update(ownBytes: number, nowMs: number): void {
    if (nowMs < this.#nextReadMs) return;
    const group = this.#memory.group?.() ?? null;
    const isRelaxed = group === null || group.freeBytes > group.limitBytes / 2;
    this.#nextReadMs = nowMs + (isRelaxed ? RELAXED_INTERVAL_MS : READ_INTERVAL_MS);
    this.limitBytes = group?.limitBytes ?? Number.POSITIVE_INFINITY;
    this.marks = marksInGroup(group, ownBytes);
  }

  /** Forgets the last reading, because the limit has changed. */
  reset(): void {
    this.#nextReadMs = 0;
    this.marks = marksInGroup(null, 0);
  }
}

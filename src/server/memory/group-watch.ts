/** Follows how much memory the other processes of the control group leave to this one. */
import type { Clock, ProcessMemory, Timer } from "../../io/index.ts";
import { type MemoryMarks, marksInGroup } from "./memory-marks.ts";

/** The group's statistics are more expensive to read than the size of the process. */
const READ_INTERVAL_MS = 250;
/** The same while over half of the group is free, or while the member is idle. */
const RELAXED_INTERVAL_MS = 1000;

export class GroupWatch {
  /** Limit of the whole group. */
  limitBytes = Number.POSITIVE_INFINITY;
  /** Marks for the memory of this process. */
  marks: MemoryMarks = marksInGroup(null, 0);
  readonly #memory: ProcessMemory;
  readonly #clock: Clock;
  readonly #onIdle: () => void;
  #nextReadMs = 0;
  #timer: Timer | null = null;

  /** `onIdle` is called if no work has caused an update for a while. */
  constructor(memory: ProcessMemory, clock: Clock, onIdle: () => void) {
    this.#memory = memory;
    this.#clock = clock;
    this.#onIdle = onIdle;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#nextReadMs = Number.POSITIVE_INFINITY;
  }

  update(ownBytes: number, nowMs: number): void {
    if (nowMs < this.#nextReadMs) return;
    const group = this.#memory.group?.() ?? null;
    const isRelaxed = group === null || group.freeBytes > group.limitBytes / 2;
    this.#nextReadMs = nowMs + (isRelaxed ? RELAXED_INTERVAL_MS : READ_INTERVAL_MS);
    this.limitBytes = group?.limitBytes ?? Number.POSITIVE_INFINITY;
    this.marks = marksInGroup(group, ownBytes);
    this.#timer?.cancel();
    if (group === null) return;
    this.#timer = this.#clock.setTimer(RELAXED_INTERVAL_MS, () => {
      this.#nextReadMs = 0;
      this.#onIdle();
    });
    this.#timer.unref?.();
  }

  /** Forgets the last reading, because the limit has changed. */
  reset(): void {
    this.#nextReadMs = 0;
    this.marks = marksInGroup(null, 0);
  }
}

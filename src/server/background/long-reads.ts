/**
 * Runs a few long reads at once and queues the others in order of arrival. The number is bounded,
 * because all reads share one thread and each holds the data that it has read.
 */
import type { Background } from "../../io/index.ts";

export interface LongRead {
  readonly aborted: boolean;
  begin(): void;
  /** Reads a little and returns whether more is left. The last step answers the caller. */
  step(): boolean;
  /** Called instead of `begin` if the read was aborted while it waited. */
  abandon?(): void;
}

const WAITING_MAX = 1024;

export class LongReads {
  readonly #background: Background;
  readonly #runningMax: number;
  #running = 0;
  #waiting: LongRead[] = [];

  constructor(background: Background, runningMax: number) {
    this.#background = background;
    this.#runningMax = runningMax;
  }

  /** Starts or queues a read. Returns false if too many wait already. */
  add(read: LongRead): boolean {
    if (this.#waiting.length >= WAITING_MAX) {
      const waiting = this.#waiting;
      this.#waiting = waiting.filter(({ aborted }) => !aborted);
      for (const other of waiting) if (other.aborted) other.abandon?.();
      if (this.#waiting.length >= WAITING_MAX) return false;
    }
    this.#waiting.push(read);
    this.#startNext();
    return true;
  }

  #startNext(): void {
    while (this.#running < this.#runningMax && this.#waiting.length > 0) {
      const read = this.#waiting.shift()!;
      if (read.aborted) {
        read.abandon?.();
        continue;
      }
      this.#running++;
      read.begin();
      this.#background.add(() => this.#step(read));
    }
  }

  /**
   * Does one step. The read keeps its place until it has answered, because its caller may add
   * another read at once, which must wait its turn.
   */
  #step(read: LongRead): boolean {
    if (read.step()) return true;
    this.#running--;
    this.#startNext();
    return false;
  }
}

/** Runs a few slow jobs at once. The others wait in their order. */
export class Turns {
  #free: number;
  #isStarting = false;
  readonly #waiting: Job[] = [];

  constructor(atOnceMax: number) {
    this.#free = atOnceMax;
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  /** Runs the job now or later. The job calls `end` once, when it is done. */
  take(job: Job): void {
    this.#waiting.push(job);
    this.#startWaiting();
  }

  /** Removes a job, unless it has already started. */
  withdraw(job: Job): void {
    const index = this.#waiting.indexOf(job);
    if (index >= 0) this.#waiting.splice(index, 1);
  }

  /** Uses a loop, because thousands of jobs that end at once would overflow the stack. */
  #startWaiting(): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    try {
      while (this.#free > 0 && this.#waiting.length > 0) {
        this.#free--;
        this.#waiting.shift()!(this.#end);
      }
    } finally {
      this.#isStarting = false;
    }
  }

  readonly #end = (): void => {
    this.#free++;
    this.#startWaiting();
  };
}

type Job = (end: () => void) => void;

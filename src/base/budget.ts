/**
 * The work budget of this thread. Every loop whose length depends on stored data or on a request
 * runs in steps, and a step ends when the budget is spent.
 *
 * The primitives charge the budget themselves: scans of the key index, reads of records and pages,
 * and waits for the disk. A loop therefore only checks `isSpent()` after each item, and pauses.
 * Whoever runs the steps calls `renew()` before each of them. The budget decides where work pauses,
 * and never what its result is.
 *
 * A unit is roughly one microsecond of the thread's time. Apart from waits for a real disk, units
 * are counted rather than measured, so that tests and the simulator are deterministic.
 */

/** Units of one step. A turn of the event loop runs a few steps; see `Background`. */
export const STEP_UNITS = 400;
/** Bytes that can be copied, compared or hashed for one unit. */
const BYTES_PER_UNIT = 1024;

class Budget {
  /** All units spent since the thread started. */
  total = 0;
  #stepEnd = STEP_UNITS;

  spend(units: number): void {
    this.total += units;
  }

  /** Charges for one item of this size, such as a record or an event. */
  spendItem(bytes: number): void {
    this.total += 1 + bytes / BYTES_PER_UNIT;
  }

  /** Returns whether the current step must end. A step always handles at least one item. */
  isSpent(): boolean {
    return this.total >= this.#stepEnd;
  }

  /** Starts a new step. */
  renew(units: number = STEP_UNITS): void {
    this.#stepEnd = this.total + units;
  }
}

export const budget = new Budget();

/** Work in steps: a generator that yields whenever the budget is spent. */
export type Steps<Result> = Generator<void, Result>;

/**
 * Runs all steps without a pause. This opts out of the budget, so it is meant for tools and for
 * start-up, where no client waits.
 */
export function runSteps<Result>(steps: Steps<Result>): Result {
  for (;;) {
    budget.renew();
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Returns the same steps with a call of `check` before each one. If that throws, the steps are ended. */
export function* beforeEachStep<Result>(steps: Steps<Result>, check: () => void): Steps<Result> {
  try {
    for (;;) {
      check();
      const step = steps.next();
      if (step.done) return step.value;
      yield;
    }
  } finally {
    steps.return(undefined as never);
  }
}

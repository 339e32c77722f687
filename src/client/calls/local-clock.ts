/**
 * The clock of a client whose member runs on the same machine. It leaves out the time for which the program stood
 * still, as at a breakpoint or in `execSync`, so that a call does not time out before its response could be read.
 */
import { type Clock, ResponsiveClock } from "../../io/index.ts";

const GUARD_MS = 100;

export class LocalClock extends ResponsiveClock {
  readonly realTime: Clock;
  #isGuarded = false;

  constructor(realTime: Clock) {
    super(realTime);
    this.realTime = realTime;
  }

  /** Pauses are only noticed while a timer is pending, but a call computes its deadline before it sets one. */
  override monotonicMs(): number {
    if (!this.#isGuarded) {
      this.#isGuarded = true;
      const guard = this.setTimer(GUARD_MS, () => {
        this.#isGuarded = false;
      });
      guard.unref?.();
    }
    return super.monotonicMs();
  }
}

import { budget, type Steps } from "../base/budget.ts";

export interface Pacing {
  /** Resolves in a later turn of the event loop. */
  readonly nextTurn: () => Promise<void>;
  /** Called after each step, which may have left garbage behind. */
  onStep?: () => void;
}

/**
 * Runs one step per turn of the event loop. This is for work that cannot use `Background`, such as
 * the archive, which also runs before a member starts and after it has stopped.
 */
export async function paced<Result>(
  { nextTurn, onStep }: Pacing,
  steps: Steps<Result>,
): Promise<Result> {
  for (;;) {
    budget.renew();
    const step = steps.next();
    onStep?.();
    if (step.done) return step.value;
    await nextTurn();
  }
}

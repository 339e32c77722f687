import { budget, type Steps } from "../../base/budget.ts";
import type { Call } from "./operation.ts";

/**
 * Runs steps that read the latest state directly. A step waits while a log entry is partly applied,
 * so that none sees half of a revision.
 */
export async function runSettled<Result>(
  { member, run }: Pick<Call, "member" | "run">,
  steps: Steps<Result>,
): Promise<Result> {
  function* whileSettled(): Steps<IteratorResult<void, Result> | null> {
    while (member.isSettled()) {
      const step = steps.next();
      if (step.done) return step;
      yield;
    }
    return null;
  }
  for (;;) {
    const step =
      (await run(whileSettled())) ??
      // This step runs between two entries, because the next one may begin in the same turn.
      (await new Promise<IteratorResult<void, Result>>((resolve) =>
        member.whenSettled(() => {
          budget.renew();
          resolve(steps.next());
        }),
      ));
    if (step.done) return step.value;
  }
}

/**
 * Runs the long work of all watch streams as one background task. A thousand busy streams then take
 * the same share of the thread as one, and do not delay compactions or lists.
 */
import { budget, STEP_UNITS } from "../../base/budget.ts";
import type { WatchServiceParts } from "./watch-limits.ts";

/** Works until the budget is spent, and returns whether more is left. */
type Task = () => boolean;

export class SharedTask {
  readonly #background: WatchServiceParts["background"];
  readonly #tasks = new Set<Task>();

  constructor(background: WatchServiceParts["background"]) {
    this.#background = background;
  }

  add(task: Task): void {
    if (this.#tasks.size === 0) this.#background.add(this.#step);
    this.#tasks.add(task);
  }

  /** Runs the tasks for one step within the caller's own, so that short ones are done on return. */
  runNow(): void {
    const endUnits = budget.total + STEP_UNITS;
    while (this.#step() && budget.total < endUnits);
  }

  readonly #step = (): boolean => {
    for (const task of this.#tasks) {
      this.#tasks.delete(task);
      budget.spend(1);
      if (task()) this.#tasks.add(task);
      if (budget.isSpent()) break;
    }
    return this.#tasks.size > 0;
  };
}

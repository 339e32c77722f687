/**
 * Holds reads that arrive after their turn's budget is spent, and serves them in later turns. Each
 * of them is short, but on a slow disk a thousand of them would block the member for seconds.
 */
import { budget } from "../../base/budget.ts";
import type { Background } from "../../io/index.ts";

/** Maximum number of waiting reads. */
const WAITING_MAX = 65_536;

export class DeferredReads {
  readonly #background: Background;
  /** The reads that are being served, in reverse order, and those that arrived since. */
  #serving: (() => void)[] = [];
  #arrived: (() => void)[] = [];

  constructor(background: Background) {
    this.#background = background;
  }

  /** Queues a read. Returns false if too many are waiting. */
  add(serve: () => void): boolean {
    if (this.#serving.length + this.#arrived.length >= WAITING_MAX) return false;
    this.#arrived.push(serve);
    this.#background.serveLater(this.#serveNext);
    return true;
  }

  readonly #serveNext = (): boolean => {
    if (this.#serving.length === 0) {
      this.#serving = this.#arrived.reverse();
      this.#arrived = [];
    }
    budget.spend(1);
    this.#serving.pop()?.();
    return this.#serving.length + this.#arrived.length > 0;
  };
}

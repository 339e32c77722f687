/** The `onError` options of the clients that have one store open. */
import { MemberError } from "./member-error.ts";
import type { ArchiveReporter } from "./member-log.ts";

type Handler = (error: Error) => void;

export class ErrorHandlers {
  /** Number of clients for each function, which is called once even if several have passed it. */
  readonly #counts = new Map<Handler, number>();

  /** Returns a function that removes the handler. */
  add(handler: Handler | undefined): () => void {
    if (handler === undefined) return () => {};
    this.#counts.set(handler, (this.#counts.get(handler) ?? 0) + 1);
    return () => {
      const count = this.#counts.get(handler)! - 1;
      if (count === 0) this.#counts.delete(handler);
      else this.#counts.set(handler, count);
    };
  }

  /** If a handler fails, the console gets both errors. */
  readonly report: ArchiveReporter = (message) => {
    const error = new MemberError(message);
    error.code = "ARCHIVE";
    for (const handler of this.#counts.keys()) {
      Promise.resolve(error)
        .then(handler)
        .catch((failure) => console.warn("cairn-kv:", message, "\nonError has failed:", failure));
    }
    return this.#counts.size > 0;
  };
}

/** Reads an asynchronous source of the caller, which may stall, within the limits of a call. */
import { CanceledError, TimeoutError } from "./errors.ts";
import type { CallOptions, Scope } from "./scope.ts";
import { millisecondsOf } from "./values.ts";

/** Delivers the items of `source`. The timeout, the signal and the closing of the client also end a wait for one. */
export async function* untilStopped<Item>(
  scope: Scope,
  source: AsyncIterable<Item>,
  { timeout, signal }: CallOptions,
): AsyncGenerator<Item, void, void> {
  const iterator = source[Symbol.asyncIterator]();
  const end = new AbortController();
  const timeoutMs = timeout === undefined ? Number.POSITIVE_INFINITY : millisecondsOf(timeout);
  const stopped = scope.pause(timeoutMs, signal, end).then(() => {
    scope.checkOpen();
    if (signal?.aborted) throw new CanceledError("context canceled", false, signal.reason);
    throw new TimeoutError("the source of the entries did not end in time", false);
  });
  let isStopped = false;
  let interrupt: ((error: unknown) => void) | undefined;
  stopped.catch((error) => {
    isStopped = true;
    interrupt?.(error);
  });
  let isDone = false;
  try {
    while (!isStopped) {
      // Promise.race would keep memory for each item until the end.
      const next = await new Promise<IteratorResult<Item>>((resolve, reject) => {
        interrupt = reject;
        Promise.resolve(iterator.next()).then(resolve, reject);
      });
      isDone = next.done === true;
      if (isDone) return;
      yield next.value;
    }
    await stopped;
  } finally {
    // A generator that has stalled ends only once it continues, so a stop does not wait for that.
    const close = async () => iterator.return?.();
    if (!isDone) await Promise.race([close(), stopped]).catch(() => {});
    end.abort();
  }
}

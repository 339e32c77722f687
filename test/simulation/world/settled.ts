import { drainMicrotasks } from "bun:jsc";

/** Returns the result of work that waits for nothing outside. */
export function settled<Result>(promise: Promise<Result>): Result {
  let outcome: { readonly result: Result } | { readonly error: unknown } | null = null;
  promise.then(
    (result) => {
      outcome = { result };
    },
    (error: unknown) => {
      outcome = { error };
    },
  );
  drainMicrotasks();
  const found = outcome as { result: Result } | { error: unknown } | null;
  if (found === null) throw new Error("the work waits for something outside");
  if ("error" in found) throw found.error;
  return found.result;
}

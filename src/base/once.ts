import { assert } from "./assert.ts";

/** Wraps a callback that must be called at most once. A second call is a programmer's error. */
export function once<Results extends unknown[]>(
  done: (...results: Results) => void,
): (...results: Results) => void {
  let isDone = false;
  return (...results) => {
    assert(!isDone, "a callback that comes once came again");
    isDone = true;
    done(...results);
  };
}

/** Returns a function that returns the value once and then forgets it, so that it can be collected. */
export function takeOnce<T>(value: T | undefined): () => T | undefined {
  let kept = value;
  return () => {
    const taken = kept;
    kept = undefined;
    return taken;
  };
}

import { type RefObject, useEffect } from "hono/jsx/dom";

/**
 * Runs an effect on an element if it is still on the page. Hono runs effects with the next frame, even those of a
 * component that has been removed by then, and an error in one of them skips the others.
 */
export function useElementEffect<Target extends Element>(
  ref: RefObject<Target | null>,
  effect: (element: Target) => void,
  dependencies: readonly unknown[],
): void {
  useEffect(() => {
    if (ref.current !== null) effect(ref.current);
  }, dependencies);
}

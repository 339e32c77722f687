import { type RefObject, useLayoutEffect } from "hono/jsx/dom";

/**
 * Runs an effect on an element as soon as it is on the page, and before the next key is handled. Hono runs layout
 * effects before it has attached a new element, and other effects only with the next frame.
 */
export function useElementEffect<Target extends Element>(
  ref: RefObject<Target | null>,
  effect: (element: Target) => void,
  dependencies: readonly unknown[],
): void {
  useLayoutEffect(() => {
    queueMicrotask(() => {
      if (ref.current?.isConnected) effect(ref.current);
    });
  }, dependencies);
}

import { useLayoutEffect, useRef } from "hono/jsx/dom";

/** Returns a function that aborts the previous signal and returns a new one. Unmounting aborts the last signal. */
export function useAbort(): () => AbortSignal {
  const controller = useRef<AbortController>(null);
  useLayoutEffect(() => () => controller.current?.abort(), []);
  return () => {
    controller.current?.abort();
    controller.current = new AbortController();
    return controller.current.signal;
  };
}

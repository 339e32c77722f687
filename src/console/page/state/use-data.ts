/** Loads data for a view, and loads them again if they change. */
import { useLayoutEffect, useState } from "hono/jsx/dom";
import { Problem, serializableReads } from "./requests.ts";
import { useSession } from "./session.ts";

export interface Loaded<Data> {
  /** Newest data. While others are loaded, the previous ones stay. */
  readonly data: Data | undefined;
  readonly problem: Problem | undefined;
  readonly isWaiting: boolean;
}

const RETRY_MS = 2000;

/**
 * Calls `load` for each new `name`, which identifies the data, and then each `everyMs` while the
 * tab is visible. Repeats requests that get no answer.
 */
export function useData<Data>(
  name: string,
  load: (signal: AbortSignal) => Promise<Data>,
  everyMs = 0,
): Loaded<Data> {
  const { token } = useSession();
  const isSerializable = serializableReads.use();
  const [state, setState] = useState<{ of?: string; data?: Data; problem?: Problem }>({});
  useLayoutEffect(() => {
    const end = new AbortController();
    const { signal } = end;
    let timer = 0;
    const next = (ms: number) => {
      if (ms > 0 && !signal.aborted) timer = window.setTimeout(run, ms);
    };
    const run = async () => {
      if (document.hidden) return next(everyMs || RETRY_MS);
      try {
        const data = await load(signal);
        if (!signal.aborted) setState({ of: name, data });
        next(everyMs);
      } catch (error) {
        if (signal.aborted) return;
        const problem = error instanceof Problem ? error : new Problem(-1, String(error));
        const { isPassing } = problem;
        setState((before) => ({ of: name, data: isPassing ? before.data : undefined, problem }));
        next(isPassing ? RETRY_MS : everyMs);
      }
    };
    void run();
    return () => {
      end.abort();
      clearTimeout(timer);
    };
  }, [name, token, everyMs, isSerializable]);
  return { data: state.data, problem: state.problem, isWaiting: state.of !== name };
}

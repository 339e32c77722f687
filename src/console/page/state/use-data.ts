/** Loads data for a view, keeps them up to date, and knows whether they are. */
import { useLayoutEffect, useState } from "hono/jsx/dom";
import { Problem, serializableReads } from "./requests.ts";
import { useSession } from "./session.ts";

/** An interrupted view continues by itself, but an ended one does not. */
export type Freshness =
  | { readonly state: "current" }
  | { readonly state: "behind" | "interrupted" | "ended"; readonly reason: string };

export interface Loaded<Data> {
  /** Latest data of the current name. */
  readonly data: Data | undefined;
  /** Data of the previous name, until the first request for the current one has ended. */
  readonly previous: Data | undefined;
  /** Time at which the data arrived. */
  readonly loadedMs: number | undefined;
  readonly problem: Problem | undefined;
  readonly freshness: Freshness;
  readonly isWaiting: boolean;
}

interface State<Data> extends Partial<Pick<Loaded<Data>, "data" | "loadedMs" | "problem">> {
  readonly of?: string;
  readonly isOverdue?: boolean;
}

const RETRY_MS = 2000;
const OVERDUE_MS = 10_000;
/** A pause is this many times as long as the request before it, so that an open page does not load the member. */
const PAUSE_FACTOR = 10;
const PAUSE_MS_MAX = 60_000;

export function freshnessAfter(problem: Problem): Freshness {
  if (problem.needsLogin) return { state: "interrupted", reason: "Your session has ended." };
  return { state: problem.isPassing ? "interrupted" : "ended", reason: problem.message };
}

/**
 * Calls `load` for each new `name`, which identifies the data, for each new `version` of them, and each `everyMs`
 * while the tab is visible, or less often if it is slow. Repeats requests that get no answer.
 */
export function useData<Data>(
  name: string,
  load: (signal: AbortSignal) => Promise<Data>,
  everyMs = 0,
  version: unknown = 0,
): Loaded<Data> {
  const isOpen = useSession().state === "open";
  const isSerializable = serializableReads.use();
  const [state, setState] = useState<State<Data>>({});
  useLayoutEffect(() => {
    const end = new AbortController();
    const { signal } = end;
    let timer = 0;
    const next = (ms: number) => {
      clearTimeout(timer);
      if (ms > 0 && !signal.aborted) timer = window.setTimeout(run, ms);
    };
    const run = async () => {
      if (document.hidden) return next(everyMs || RETRY_MS);
      const markOverdue = () => setState((before) => ({ ...before, isOverdue: true }));
      timer = window.setTimeout(markOverdue, OVERDUE_MS);
      try {
        const startMs = performance.now();
        const data = await load(signal);
        const pauseMs = Math.min(PAUSE_FACTOR * (performance.now() - startMs), PAUSE_MS_MAX);
        if (!signal.aborted) setState({ of: name, data, loadedMs: Date.now() });
        next(everyMs && Math.max(everyMs, pauseMs));
      } catch (error) {
        if (signal.aborted) return;
        const problem = error instanceof Problem ? error : new Problem(-1, String(error));
        const keepsData = freshnessAfter(problem).state === "interrupted";
        setState(({ of, data, loadedMs }) =>
          keepsData && of === name ? { of, data, loadedMs, problem } : { of: name, problem },
        );
        next(problem.isPassing ? RETRY_MS : everyMs);
      }
    };
    void run();
    return () => {
      end.abort();
      clearTimeout(timer);
    };
  }, [name, version, isOpen, everyMs, isSerializable]);
  const isWaiting = state.of !== name;
  const { data, loadedMs, problem }: State<Data> = isWaiting ? {} : state;
  const unfailed: Freshness = state.isOverdue
    ? { state: "behind", reason: "The member is taking long to respond." }
    : { state: "current" };
  const freshness = problem === undefined ? unfailed : freshnessAfter(problem);
  const previous = isWaiting ? state.data : undefined;
  return { data, previous, loadedMs, problem, freshness, isWaiting };
}

import { useLayoutEffect, useState } from "hono/jsx/dom";

/** State outside of components, which are rendered again when it changes. */
export interface Store<Value> {
  get(): Value;
  set(value: Value): void;
  /** Returns the value in a component, and subscribes the component to it. */
  use(): Value;
  subscribe(listener: () => void): () => void;
}

export function createStore<Value>(initial: Value): Store<Value> {
  let current = initial;
  const listeners = new Set<() => void>();
  const get = (): Value => current;
  const subscribe = (listener: () => void): (() => void) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  };
  const set = (value: Value): void => {
    if (value === current) return;
    current = value;
    for (const listener of [...listeners]) listener();
  };
  const use = (): Value => {
    const [, setVersion] = useState(0);
    const rendered = current;
    useLayoutEffect(() => {
      const render = (): void => setVersion((version) => version + 1);
      if (current !== rendered) render();
      return subscribe(render);
    }, []);
    return rendered;
  };
  return { get, set, subscribe, use };
}

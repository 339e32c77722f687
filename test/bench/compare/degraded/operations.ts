/** Load whose calls may fail or time out, as they do on degraded infrastructure. */
import type { Figures } from "../load.ts";

type Operation = (index: number) => Promise<unknown>;

class Operations {
  readonly #startMs = performance.now();
  readonly #latenciesMs: number[] = [];
  #successes = 0;

  /** A failed operation counts toward the latency, but not toward the rate. */
  async measure(operation: () => Promise<unknown>, startMs = performance.now()): Promise<boolean> {
    const isOk = await operation().then(
      () => true,
      () => false,
    );
    this.#latenciesMs.push(performance.now() - startMs);
    if (isOk) this.#successes++;
    return isOk;
  }

  figures(): Figures {
    const sorted = this.#latenciesMs.sort((a, b) => a - b);
    return {
      successes: this.#successes,
      perSecond: (this.#successes * 1000) / (performance.now() - this.#startMs),
      p99Ms: sorted[Math.ceil(sorted.length * 0.99) - 1]!,
    };
  }
}

export const RETRY_MS = 100;

export function afterSeconds(seconds: number): () => boolean {
  const endMs = performance.now() + seconds * 1000;
  return () => performance.now() >= endMs;
}

/** Each client starts its next operation when the previous one has ended. */
export async function closedLoop(
  clients: number,
  isOver: (index: number) => boolean,
  operation: Operation,
): Promise<Figures> {
  const operations = new Operations();
  let index = 0;
  const runClient = async () => {
    while (!isOver(index)) {
      if (!(await operations.measure(() => operation(index++)))) await Bun.sleep(RETRY_MS);
    }
  };
  await Promise.all(Array.from({ length: clients }, runClient));
  return operations.figures();
}

/** Spreads the operations of `load` over the time from `startMs` until `finish` has ended. */
export async function countedFrom(
  startMs: number,
  load: () => Promise<Figures>,
  finish?: () => Promise<unknown>,
): Promise<Figures> {
  const loadStartMs = performance.now();
  const figures = await load();
  const loadMs = performance.now() - loadStartMs;
  await finish?.();
  return { ...figures, perSecond: (figures.perSecond! * loadMs) / (performance.now() - startMs) };
}

/** Starts operations on a fixed schedule, from which their latency counts. */
export async function fixedRate(
  perSecond: number,
  isOver: () => boolean,
  operation: Operation,
): Promise<Figures> {
  const operations = new Operations();
  const started: Promise<boolean>[] = [];
  for (let dueMs = performance.now(); !isOver(); dueMs += 1000 / perSecond) {
    if (dueMs > performance.now()) await Bun.sleep(dueMs - performance.now());
    started.push(
      operations.measure(() => operation(started.length), Math.min(dueMs, performance.now())),
    );
  }
  await Promise.all(started);
  return operations.figures();
}

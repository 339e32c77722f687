/** Visits every state of a model that is at most a given number of events away from one of its origins. */

/** An event changes a copy of the state. States are plain JSON, so that equal ones are visited once. */
export type Event<State> = readonly [name: string, apply: (state: State) => void];

export interface Model<State> {
  /** States from which the search begins, by name. */
  readonly origins: Record<string, () => State>;
  events(state: State): Event<State>[];
  /**
   * Ends all faults, follows the manual, and demands that the cluster serves. May change the state. It may yield the
   * name of a step whose outcome depends only on the state, so that the rest is checked only once.
   */
  finish(state: State): Iterable<string> | undefined;
}

export interface Exploration {
  readonly stateCount: number;
  /** Number of times that each outcome of a decision occurred. */
  readonly counts: ReadonlyMap<string, number>;
  /** The rule that was broken, a message, and a shortest path to it; null if there is none. */
  readonly counterexample: string | null;
}

interface Node {
  readonly state: string;
  readonly event: string;
  readonly parent: Node | null;
}

class Violation extends Error {}

let counts = new Map<string, number>();

export function count(outcome: string): void {
  counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
}

export function demand(condition: boolean, rule: string, message: string): void {
  if (!condition) throw new Violation(`${rule}: ${message}`);
}

export function isPrefix(prefix: readonly string[], log: readonly string[]): boolean {
  return prefix.every((entry, at) => log[at] === entry);
}

/** Adds a text to a set of hashes. With 53 bits, a collision among a million states has a probability below 0.01%. */
function isNew(hashes: Set<number>, text: string): boolean {
  const { size } = hashes;
  return hashes.add(Number(BigInt(Bun.hash(text)) >> 11n)).size > size;
}

export function explore<State>(model: Model<State>, depth: number): Exploration {
  counts = new Map();
  const [visited, finished] = [new Set<number>(), new Set<number>()];
  let level: Node[] = [];
  let left = depth;
  let path: Omit<Node, "state"> = { event: "", parent: null };
  const visit = (parent: Node | null, event: string, create: () => State): void => {
    path = { event, parent };
    const state = create();
    const node = { state: JSON.stringify(state), event, parent };
    if (!isNew(visited, node.state)) return;
    if (left > 0) level.push(node);
    path = { event: "(the faults end)", parent: node };
    for (const step of model.finish(state) ?? []) {
      if (!isNew(finished, step + JSON.stringify(state))) break;
    }
  };
  try {
    for (const [name, create] of Object.entries(model.origins)) visit(null, `[${name}]`, create);
    while (left-- > 0) {
      const parents = level;
      level = [];
      for (const parent of parents) {
        for (const [name, apply] of model.events(JSON.parse(parent.state))) {
          visit(parent, name, () => {
            const state = JSON.parse(parent.state);
            apply(state);
            return state;
          });
        }
      }
    }
  } catch (error) {
    const events: string[] = [];
    for (let node = path; node !== null; node = node.parent!) events.unshift(node.event);
    const message = error instanceof Violation ? error.message : `crash: ${(error as Error).stack}`;
    const counterexample = `${message}, after: ${events.join(", ")}`;
    return { stateCount: visited.size, counts, counterexample };
  }
  return { stateCount: visited.size, counts, counterexample: null };
}

/** Applies the events with these names in order, which is how origins are written. */
export function play<State>(model: Model<State>, state: State, ...names: string[]): State {
  for (const name of names) {
    const event = model.events(state).find(([each]) => each === name);
    demand(event !== undefined, "no-progress", `"${name}" is not possible here`);
    event![1](state);
  }
  return state;
}

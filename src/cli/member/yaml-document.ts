/** First document of a YAML text, with the line number of each key. */
import {
  type Document,
  isMap,
  isNode,
  isScalar,
  LineCounter,
  parseAllDocuments,
  visit,
  type YAMLMap,
} from "yaml";

export class YamlDocument {
  readonly value: unknown;
  /** Contents of the further documents of the text, which are ignored. */
  readonly laterValues: readonly unknown[];
  readonly #document: Document | undefined;
  readonly #root: unknown;
  readonly #lines: LineCounter;
  readonly #text: string;

  /** Throws an error whose message starts with the line, like etcd's: `line 3: …`. */
  constructor(text: string) {
    this.#lines = new LineCounter();
    // A single carriage return also ends a line in YAML, which the library does not know.
    this.#text = text.replace(/\r(?!\n)/g, "\n");
    const [document, ...later] = parseAllDocuments(this.#text, {
      lineCounter: this.#lines,
      merge: true,
      prettyErrors: false,
      uniqueKeys: false,
      logLevel: "error",
    });
    const [error] = document?.errors ?? [];
    if (error !== undefined)
      throw new Error(`line ${this.#lineAt(error.pos[0])}: ${error.message}`);
    visit(document ?? null, {
      Alias: (_, alias, ancestors) => {
        if (!ancestors.includes(alias.resolve(document!)!)) return;
        const line = this.#lineAt(alias.range?.[0] ?? 0);
        throw new Error(`line ${line}: the value of the anchor ${alias.source} contains itself`);
      },
    });
    this.value = document?.toJS() ?? null;
    this.laterValues = later.map((each) => ignoredValue(each.contents, each));
    this.#document = document;
    this.#root = document?.contents;
  }

  /** Returns the value at `path` with every scalar as it was written, so that 1.10 does not become 1.1. */
  sourceAt(path: readonly string[]): unknown {
    const options = {
      schema: "failsafe",
      merge: true,
      uniqueKeys: false,
      logLevel: "error",
    } as const;
    const root = parseAllDocuments(this.#text, options)[0]?.toJS();
    return path.reduce((node, name) => node?.[name], root);
  }

  /**
   * Returns the line of a key. If the path does not exist, returns the line of its last known part.
   */
  lineOf(path: readonly string[]): number {
    let node = this.#root;
    let line = 1;
    for (const name of path) {
      const pair = isMap(node) ? pairOf(node, name) : undefined;
      if (pair === undefined) break;
      if (isScalar(pair.key) && pair.key.range) line = this.#lineAt(pair.key.range[0]);
      node = pair.value;
    }
    return line;
  }

  /** Returns the keys that are ignored because a later key in the same mapping has their name. */
  repeatedKeys(
    node: unknown = this.#root,
    path: string = "",
  ): { key: string; line: number; value: unknown }[] {
    if (!isMap(node)) return [];
    return node.items.flatMap((pair) => {
      // Several merge keys all take effect.
      if (!isScalar(pair.key) || typeof pair.key.value !== "string") return [];
      const key = path + pair.key.value;
      if (pairOf(node, pair.key.value) === pair)
        return this.repeatedKeys(pair.value ?? null, `${key}.`);
      const value = ignoredValue(pair.value, this.#document!);
      return [{ key, line: this.#lineAt(pair.key.range?.[0] ?? 0), value }];
    });
  }

  #lineAt(offset: number): number {
    return this.#lines.linePos(offset).line;
  }
}

/** Returns null for a node that is invalid or contains itself, which is no error in a part that is ignored. */
function ignoredValue(node: unknown, document: Document): unknown {
  try {
    return isNode(node) ? JSON.parse(JSON.stringify(node.toJS(document))) : null;
  } catch {
    return null;
  }
}

function pairOf(map: YAMLMap, name: string) {
  return map.items.findLast(({ key }) => isScalar(key) && String(key.value) === name);
}

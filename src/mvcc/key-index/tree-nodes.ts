/**
 * Nodes of the key tree, with 128 words each. They are addressed by number, and 0 is never used.
 *
 * Leaf:  word 0 count, 1 living entries, 2 next leaf (0: none), from 3 on entry ids, LIVE_BIT set
 *        when the key lives at the newest revision.
 * Inner: word 0 count, from 3 on per child: node, id of the smallest entry below it, living entries
 *        below it.
 *
 * The depth of a node tells whether it is a leaf.
 */
import { SlotChunks } from "./slot-chunks.ts";

export const NODE_HEADER_WORDS = 3;
export const CHILD_WORDS = 3;
export const LEAF_ENTRIES_MAX = 125;
export const INNER_CHILDREN_MAX = 41;
export const LIVE_BIT = 0x80000000;
export const ID_MASK = 0x7fffffff;

const NODE_WORDS_BITS = 7;
const CHUNK_NODES_BITS = 7;
const CHUNK_NODES = 1 << CHUNK_NODES_BITS;

/** Nodes of one level from left to right: number, id of the smallest entry, living entries. */
export interface TreeLevel {
  readonly nodes: number[];
  readonly smallest: number[];
  readonly live: number[];
}

/** Offset of a leaf's first word in its chunk. */
export function leafOffset(leaf: number): number {
  return (leaf & (CHUNK_NODES - 1)) << NODE_WORDS_BITS;
}

export class TreeNodes {
  readonly #slots = new SlotChunks(CHUNK_NODES_BITS, 1 << NODE_WORDS_BITS);
  readonly #chunks: readonly Uint32Array[] = this.#slots.chunks;

  /** Returns the chunk of the node. */
  words(node: number): Uint32Array {
    return this.#chunks[node >>> CHUNK_NODES_BITS]!;
  }

  /** Replaces the root of an empty tree by the nodes from 1 to `count`, which the caller writes. */
  beginWith(count: number): void {
    this.#slots.reserve(count);
    this.#slots.noteLoaded(count);
  }

  /** Returns the offset of the node's first word in its chunk. */
  offset(node: number): number {
    return leafOffset(node);
  }

  add(): number {
    const node = this.#slots.allocate();
    const words = this.words(node);
    const at = this.offset(node);
    words[at] = 0;
    words[at + 1] = 0;
    words[at + 2] = 0;
    return node;
  }

  remove(node: number): void {
    this.#slots.free(node);
  }

  count(node: number): number {
    return this.words(node)[this.offset(node)]!;
  }

  /** Returns the number of living entries of a leaf. */
  leafLive(node: number): number {
    return this.words(node)[this.offset(node) + 1]!;
  }

  /** Returns the number of living entries below an inner node. */
  innerLive(node: number): number {
    const words = this.words(node);
    const at = this.offset(node) + NODE_HEADER_WORDS;
    let live = 0;
    for (let i = words[at - NODE_HEADER_WORDS]! - 1; i >= 0; i--) {
      live += words[at + i * CHILD_WORDS + 2]!;
    }
    return live;
  }

  /** Returns the smallest entry of a node that is not empty. */
  smallest(node: number, inner: boolean): number {
    const words = this.words(node);
    const first = this.offset(node) + NODE_HEADER_WORDS;
    return inner ? words[first + 1]! : words[first]! & ID_MASK;
  }

  /** Adds an inner node above two leaves or two inner nodes. */
  addRoot(left: number, right: number, areInner: boolean): number {
    const level: TreeLevel = { nodes: [], smallest: [], live: [] };
    for (const child of [left, right]) {
      level.nodes.push(child);
      level.smallest.push(this.smallest(child, areInner));
      level.live.push(areInner ? this.innerLive(child) : this.leafLive(child));
    }
    const root: TreeLevel = { nodes: [], smallest: [], live: [] };
    this.addInnerTo(root, level, 0, 2);
    return root.nodes[0]!;
  }

  /** Adds a node above `count` nodes of the level below, from `first` on, at the end of a level. */
  addInnerTo(above: TreeLevel, below: TreeLevel, first: number, count: number): void {
    const node = this.add();
    const words = this.words(node);
    const at = this.offset(node);
    words[at] = count;
    let live = 0;
    for (let i = 0; i < count; i++) {
      const slot = at + NODE_HEADER_WORDS + i * CHILD_WORDS;
      words[slot] = below.nodes[first + i]!;
      words[slot + 1] = below.smallest[first + i]!;
      words[slot + 2] = below.live[first + i]!;
      live += below.live[first + i]!;
    }
    above.nodes.push(node);
    above.smallest.push(below.smallest[first]!);
    above.live.push(live);
  }

  /**
   * Moves half of a full inner node to a new one behind it. When appending, moves only the last
   * child.
   */
  splitInner(node: number, appending: boolean): number {
    const other = this.add();
    const words = this.words(node);
    const at = this.offset(node);
    const otherWords = this.words(other);
    const otherAt = this.offset(other);
    const stay = appending ? INNER_CHILDREN_MAX - 1 : INNER_CHILDREN_MAX >> 1;
    const moved = (INNER_CHILDREN_MAX - stay) * CHILD_WORDS;
    const source = at + NODE_HEADER_WORDS + stay * CHILD_WORDS;
    for (let i = 0; i < moved; i++) {
      otherWords[otherAt + NODE_HEADER_WORDS + i] = words[source + i]!;
    }
    words[at] = stay;
    otherWords[otherAt] = INNER_CHILDREN_MAX - stay;
    return other;
  }

  allocatedBytes(): number {
    return this.#slots.allocatedBytes();
  }
}

/** Makes room for one item of `itemWords` at `index`, among `count` items that begin at `first`. */
export function insertWords(
  words: Uint32Array,
  first: number,
  count: number,
  index: number,
  itemWords: number,
): void {
  const from = first + index * itemWords;
  if (index < count) words.copyWithin(from + itemWords, from, first + count * itemWords);
}

/**
 * Adds keys that are read from disk to an index that does not serve yet: the rows after a
 * checkpoint, or all rows, and the deltas of a checkpoint.
 */
import { type EntryPool, TOMBSTONE_BIT } from "./entry-pool.ts";
import type { HashBacklog } from "./hash-backlog.ts";
import type { KeyArena } from "./key-arena.ts";
import { insertInOrder } from "./key-order.ts";
import type { KeyTree } from "./key-tree.ts";
import type { RecordSizes } from "./record-sizes.ts";
import type { RevisionHistory } from "./revision-history.ts";

const NONE: readonly number[] = [];

interface IndexParts {
  readonly sizes: RecordSizes;
  readonly keys: KeyArena;
  readonly entries: EntryPool;
  readonly history: RevisionHistory;
  readonly tree: KeyTree;
  readonly backlog: HashBacklog;
}

export class RestoredKeys {
  readonly #parts: IndexParts;
  /** New entries that are not in the tree yet. */
  #unordered: number[] = [];
  #hasTwice = false;

  constructor(parts: IndexParts) {
    this.#parts = parts;
  }

  /**
   * Adds a revision that was read from disk, in ascending order. Create revision and version come
   * from the record, because earlier revisions may be compacted. A deletion alone makes an entry,
   * too (etcd#19179). `between` has revisions between those of the entry and this one: main and sub
   * with TOMBSTONE_BIT, the newest first. `guess` is an id that the key probably has, which saves
   * most of the time.
   */
  add(
    key: Uint8Array,
    main: number,
    subAndTombstone: number,
    create: number,
    version: number,
    leased: boolean,
    valueBytes: number,
    between: readonly number[] = NONE,
    guess = 0,
  ): number {
    const { keys, entries, history, tree, backlog, sizes } = this.#parts;
    const tombstone = subAndTombstone >= TOMBSTONE_BIT;
    const isGuessed = this.#hasKey(guess, key);
    if (!isGuessed) this.#seekAmongAll(key);
    let id = isGuessed ? guess : tree.foundId();
    if (id === 0) {
      id = entries.add(keys.add(key));
      backlog.noteRestored(key, id);
      tree.insertHere(id);
      // The new entry may have moved the key to another leaf.
      if (tombstone) tree.setLive(key, false);
    } else {
      const before = entries.subAndTombstone(id);
      if (before < TOMBSTONE_BIT) sizes.add(-key.length, -entries.valueBytes(id));
      if (before >= TOMBSTONE_BIT !== tombstone) {
        if (isGuessed) this.#seekAmongAll(key);
        tree.setLiveHere(!tombstone);
      }
      // Of several changes in one revision, only the last can be read.
      if (entries.mod(id) < main) {
        entries.setHistory(id, history.push(entries.history(id), entries.mod(id), before));
      }
    }
    if (!tombstone) sizes.add(key.length, valueBytes);
    this.#addBetween(id, between);
    entries.setNewest(id, main, subAndTombstone, create, version, leased, valueBytes);
    return id;
  }

  /**
   * Adds the entries from `first` on, which were loaded in bulk and have new keys. The tree gets
   * them later, together with others.
   */
  noteLoaded(first: number): void {
    const { entries, backlog } = this.#parts;
    const end = entries.idLimit();
    backlog.noteLoaded(first, end - 1);
    for (let id = first; id < end; id++) this.#unordered.push(id);
  }

  #addBetween(id: number, between: readonly number[]): void {
    const { entries, history } = this.#parts;
    for (let i = between.length - 2; i >= 0; i -= 2) {
      entries.setHistory(id, history.push(entries.history(id), between[i]!, between[i + 1]!));
    }
  }

  #seekAmongAll(key: Uint8Array): void {
    if (this.#unordered.length > 0) this.order();
    this.#parts.tree.seek(key);
  }

  /** Adds the new keys to the tree. Returns false if one of them is not new. */
  order(): boolean {
    const { tree, entries, keys } = this.#parts;
    const areNew = insertInOrder(this.#unordered, tree, entries, keys);
    this.#unordered = [];
    if (!areNew) this.#hasTwice = true;
    return !this.#hasTwice;
  }

  #hasKey(id: number, key: Uint8Array): boolean {
    const { entries, keys } = this.#parts;
    if (id <= 0 || id >= entries.idLimit() || entries.isFree(id)) return false;
    return keys.equals(entries.keyReference(id), key);
  }
}

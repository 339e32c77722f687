/** Bucket of a read transaction: a tree of pages that never change. */
import { bytesToHex } from "../base/bytes.ts";
import type { BucketReader, Cursor } from "./bucket.ts";
import { type BucketHeader, decodeBucketValue } from "./bucket-value.ts";
import { TreeCursor, type TreeView, type Unit } from "./cursor.ts";
import { DEPTH_MAX, type Page } from "./page.ts";
import type { PageSource } from "./paged-file.ts";
import { PassingMemory } from "./passing-memory.ts";
import type { TreeDamage } from "./tree-damage.ts";

export class TreeReader implements BucketReader, TreeView {
  readonly changes = 0;
  readonly #source: PageSource;
  readonly #header: BucketHeader;
  #buckets: Map<string, TreeReader> | null = null;
  #peekMemory: PassingMemory | null = null;
  /** The leaf of the latest `peek`, which often contains the next key as well. */
  #peeked: Page | null = null;

  constructor(source: PageSource, header: BucketHeader) {
    this.#source = source;
    this.#header = header;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return valueIn(this.#leafOf(key), key);
  }

  peek(key: Uint8Array): Uint8Array | undefined {
    const known = this.#peeked === null ? undefined : valueIn(this.#peeked, key);
    if (known !== undefined) return known;
    // A read that fails may overwrite the previous leaf too.
    this.#peeked = null;
    this.#peekMemory ??= new PassingMemory();
    this.#peeked = this.#leafOf(key, this.#peekMemory);
    return valueIn(this.#peeked, key);
  }

  bucket(name: Uint8Array): BucketReader | undefined {
    this.#buckets ??= new Map();
    const text = bytesToHex(name);
    const known = this.#buckets.get(text);
    if (known !== undefined) return known;
    const page = this.#leafOf(name);
    const index = page.search(name);
    if (index < 0 || !page.isBucket(index)) return undefined;
    const header = decodeBucketValue(page.value(index), page.childChecksum(index));
    if (typeof header === "string") throw this.#source.damage(page.pageId, header);
    const bucket = new TreeReader(this.#source, header);
    this.#buckets.set(text, bucket);
    return bucket;
  }

  cursor(): Cursor {
    return new TreeCursor(this);
  }

  scan(): Cursor {
    const memory = new PassingMemory();
    return new TreeCursor({
      changes: 0,
      rootUnit: () => this.rootUnit(),
      childUnit: (parent, index) => this.childUnit(parent, index, memory),
      damage: (pageId, reason) => this.damage(pageId, reason),
    });
  }

  sequence(): number {
    return this.#header.sequence;
  }

  rootUnit(): Page {
    const { inline, rootPageId, rootChecksum } = this.#header;
    return inline ?? this.#source.page(rootPageId, rootChecksum);
  }

  childUnit(parent: Unit, index: number, memory?: PassingMemory): Page {
    const pageId = parent.child(index);
    const checksum = parent.childChecksum(index);
    if (memory === undefined) return this.#source.page(pageId, checksum);
    return this.#source.passingPage(pageId, checksum, memory);
  }

  damage(pageId: number, reason: string): TreeDamage {
    return this.#source.damage(pageId, reason);
  }

  #leafOf(key: Uint8Array, memory?: PassingMemory): Page {
    let page = this.rootUnit();
    for (let depth = 0; !page.isLeaf; depth++) {
      if (depth >= DEPTH_MAX) throw this.#source.damage(page.pageId, "is part of a loop");
      const found = page.search(key);
      page = this.childUnit(page, found >= 0 ? found : ~found > 0 ? ~found - 1 : 0, memory);
    }
    return page;
  }
}

function valueIn(leaf: Page, key: Uint8Array): Uint8Array | undefined {
  const index = leaf.search(key);
  return index < 0 || leaf.isBucket(index) ? undefined : leaf.value(index);
}

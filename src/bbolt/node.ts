/**
 * Leaf or branch page that a write transaction changes. Keys and values are in a heap that is only
 * appended to, so views of it stay valid, and a table has their places. There is no object for each
 * entry.
 *
 *   table per entry: flags | key position | key bytes | value position | value bytes | checksum
 *   (in a branch the child's page id stands for the value position; the checksum is that of
 *   the child, or of a bucket's root page)
 *
 * A branch entry with a child Node (children[i]) gets new page ids when that child is written.
 */
import { assert } from "../base/assert.ts";
import { copyRange, EMPTY_BYTES } from "../base/bytes.ts";
import {
  ELEMENT_BYTES,
  ELEMENT_FLAG_BUCKET,
  NO_CHECKSUM,
  PAGE_HEADER_BYTES,
  type Page,
} from "./page.ts";

const STRIDE = 6;
const KEY_AT = 1;
const KEY_BYTES = 2;
const VALUE_AT = 3;
const VALUE_BYTES = 4;
const CHILD_CHECKSUM = 5;
const FIRST_ENTRIES = 16;
const FIRST_HEAP_BYTES = 512;
/**
 * Most entries of a node. Larger ones are split in memory, because inserting in their middle is
 * slow.
 */
const ENTRIES_MAX = 1024;
const PAYLOAD_BYTES_MAX = 128 * 1024;

export class Node {
  readonly isLeaf: boolean;
  /**
   * First page of the run from which this node was read. The run is freed when the node is written.
   */
  pageId = 0;
  pageCount = 0;
  /** True if entries were removed, so that the node may have to be merged. */
  shrunk = false;
  /** Children of a branch that are being changed, too. */
  readonly children: (Node | null)[] = [];
  #count = 0;
  #payloadBytes = 0;
  #table: Int32Array;
  #heap: Uint8Array;
  #heapBytes = 0;
  /** True if somebody else may hold a view of the heap, which must then not be reused. */
  #isShared = false;

  constructor(isLeaf: boolean, entries = FIRST_ENTRIES, heapBytes = FIRST_HEAP_BYTES) {
    this.isLeaf = isLeaf;
    this.#table = new Int32Array(entries * STRIDE);
    this.#heap = new Uint8Array(heapBytes);
  }

  static fromPage(page: Page): Node {
    const node = new Node(page.isLeaf, page.count + FIRST_ENTRIES, 0);
    node.pageId = page.pageId;
    node.pageCount = page.pageCount;
    // The page's bytes are the heap at first. It is full, so the first addition moves it to memory
    // of its own.
    node.#heap = page.bytes;
    node.#heapBytes = page.bytes.length;
    node.#isShared = true;
    for (let i = 0; i < page.count; i++) {
      const keyAt = page.keyAt(i);
      const keyBytes = page.keyBytes(i);
      if (page.isLeaf) {
        const flags = page.isBucket(i) ? ELEMENT_FLAG_BUCKET : 0;
        node.#insertEntry(i, flags, keyAt, keyBytes, keyAt + keyBytes, page.valueBytes(i));
      } else {
        node.#insertEntry(i, 0, keyAt, keyBytes, page.child(i), 0);
        node.children.push(null);
      }
      if (node.hasChild(i)) node.setChildChecksum(i, page.childChecksum(i));
    }
    return node;
  }

  get count(): number {
    return this.#count;
  }

  /** Returns the heap. Unlike the results of `key` and `value`, it must not be kept. */
  get bytes(): Uint8Array {
    return this.#heap;
  }

  /** Size of the node when it is written as one page. */
  get encodedBytes(): number {
    return PAGE_HEADER_BYTES + this.#count * ELEMENT_BYTES + this.#payloadBytes;
  }

  get isTooLarge(): boolean {
    return this.#count > 1 && (this.#count > ENTRIES_MAX || this.#payloadBytes > PAYLOAD_BYTES_MAX);
  }

  /** Returns whether the node can take another entry of this size without becoming too large. */
  hasRoom(entryBytes: number): boolean {
    return this.#count < ENTRIES_MAX && this.#payloadBytes + entryBytes <= PAYLOAD_BYTES_MAX;
  }

  keyAt(index: number): number {
    return this.#table[index * STRIDE + KEY_AT]!;
  }

  keyBytes(index: number): number {
    return this.#table[index * STRIDE + KEY_BYTES]!;
  }

  valueAt(index: number): number {
    return this.#table[index * STRIDE + VALUE_AT]!;
  }

  valueBytes(index: number): number {
    return this.#table[index * STRIDE + VALUE_BYTES]!;
  }

  isBucket(index: number): boolean {
    return this.#table[index * STRIDE] === ELEMENT_FLAG_BUCKET;
  }

  child(index: number): number {
    return this.#table[index * STRIDE + VALUE_AT]!;
  }

  /** Returns whether the entry refers to another page or to a bucket, and so has a checksum. */
  hasChild(index: number): boolean {
    return !this.isLeaf || this.isBucket(index);
  }

  childChecksum(index: number): number {
    return this.#table[index * STRIDE + CHILD_CHECKSUM]!;
  }

  setChildChecksum(index: number, checksum: number): void {
    this.#table[index * STRIDE + CHILD_CHECKSUM] = checksum;
  }

  key(index: number): Uint8Array {
    this.#isShared = true;
    const at = this.keyAt(index);
    return this.#heap.subarray(at, at + this.keyBytes(index));
  }

  value(index: number): Uint8Array {
    this.#isShared = true;
    const at = this.valueAt(index);
    return this.#heap.subarray(at, at + this.valueBytes(index));
  }

  /** Searches like `Page.search`. */
  search(key: Uint8Array): number {
    let low = 0;
    let high = this.#count - 1;
    while (low <= high) {
      const middle = (low + high) >>> 1;
      const order = this.compareKey(key, middle);
      if (order === 0) return middle;
      if (order < 0) high = middle - 1;
      else low = middle + 1;
    }
    return ~low;
  }

  /** Returns a negative number if `key` comes before the entry's key. */
  compareKey(key: Uint8Array, index: number): number {
    const start = this.#table[index * STRIDE + KEY_AT]!;
    const present = this.#table[index * STRIDE + KEY_BYTES]!;
    const heap = this.#heap;
    const shared = Math.min(key.length, present);
    for (let i = 0; i < shared; i++) {
      const order = key[i]! - heap[start + i]!;
      if (order !== 0) return order;
    }
    return key.length - present;
  }

  /** Inserts an entry with the value value[start, end). */
  insertLeaf(
    index: number,
    flags: number,
    key: Uint8Array,
    value: Uint8Array,
    start: number = 0,
    end: number = value.length,
  ): void {
    assert(this.isLeaf, "values live in leaves");
    const at = this.#reserve(key.length + end - start);
    copyRange(key, 0, key.length, this.#heap, at);
    copyRange(value, start, end, this.#heap, at + key.length);
    this.#insertEntry(index, flags, at, key.length, at + key.length, end - start);
  }

  replaceValue(index: number, flags: number, value: Uint8Array): void {
    assert(this.isLeaf && index < this.#count, "a value is replaced in a leaf");
    this.#payloadBytes -= this.valueBytes(index);
    // The old value no longer counts if the heap is compacted now.
    this.#table[index * STRIDE + VALUE_BYTES] = 0;
    const at = this.#append(value, 0, value.length);
    const base = index * STRIDE;
    this.#table[base] = flags;
    this.#table[base + VALUE_AT] = at;
    this.#table[base + VALUE_BYTES] = value.length;
    this.#payloadBytes += value.length;
  }

  insertBranch(index: number, key: Uint8Array, childPageId: number, child: Node | null): void {
    this.#insertChild(index, key, 0, key.length, childPageId, child);
  }

  /** Inserts a written page under the key of another node's entry, or an empty key if it has none. */
  insertPage(
    index: number,
    source: Node,
    sourceIndex: number,
    pageId: number,
    checksum: number,
  ): void {
    const start = source.keyAt(sourceIndex);
    const end = source.count === 0 ? start : start + source.keyBytes(sourceIndex);
    this.#insertChild(index, source.#heap, start, end, pageId, null);
    this.setChildChecksum(index, checksum);
  }

  /** Inserts a child under its first key. Unlike `child.key`, this lets the child's heap be reused. */
  insertNode(index: number, child: Node): void {
    const start = child.keyAt(0);
    this.#insertChild(index, child.#heap, start, start + child.keyBytes(0), 0, child);
  }

  #insertChild(
    index: number,
    key: Uint8Array,
    start: number,
    end: number,
    pageId: number,
    child: Node | null,
  ): void {
    assert(!this.isLeaf, "children live in branches");
    this.#insertEntry(index, 0, this.#append(key, start, end), end - start, pageId, 0);
    if (index === this.children.length) this.children.push(child);
    else this.children.splice(index, 0, child);
  }

  /** Replaces the key of a child whose first key has changed. */
  replaceKey(index: number, key: Uint8Array): void {
    assert(!this.isLeaf && index < this.#count, "a child's key is replaced in a branch");
    this.#payloadBytes -= this.keyBytes(index);
    // The old key no longer counts if the heap is compacted now.
    this.#table[index * STRIDE + KEY_BYTES] = 0;
    const at = this.#append(key, 0, key.length);
    this.#table[index * STRIDE + KEY_AT] = at;
    this.#table[index * STRIDE + KEY_BYTES] = key.length;
    this.#payloadBytes += key.length;
  }

  remove(index: number): void {
    assert(index < this.#count, "an entry is removed");
    this.#payloadBytes -= this.keyBytes(index) + (this.isLeaf ? this.valueBytes(index) : 0);
    this.#table.copyWithin(index * STRIDE, (index + 1) * STRIDE, this.#count * STRIDE);
    this.#count--;
    if (!this.isLeaf) this.children.splice(index, 1);
    this.shrunk = true;
  }

  /** Removes a child that is about to be replaced by its pages. */
  removeForSpill(index: number): void {
    const { shrunk } = this;
    this.remove(index);
    this.shrunk = shrunk;
  }

  /** Adds entries [from, to) of another node at the end. */
  absorb(other: Node, from: number, to: number): void {
    assert(other.isLeaf === this.isLeaf, "only nodes of one level are joined");
    for (let i = from; i < to; i++) {
      if (this.isLeaf) {
        const flags = other.isBucket(i) ? ELEMENT_FLAG_BUCKET : 0;
        this.insertLeaf(this.#count, flags, other.key(i), other.value(i));
      } else {
        this.insertBranch(this.#count, other.key(i), other.child(i), other.children[i] ?? null);
      }
      this.setChildChecksum(this.#count - 1, other.childChecksum(i));
    }
  }

  /**
   * Returns a new leaf with an entry that follows this full one. It will probably be filled in the
   * same way, so it gets its memory at once. A large value gets exactly the memory that it needs.
   * If possible, it takes over the memory of `spent`, a leaf that was written and is not used again.
   */
  nextLeaf(flags: number, key: Uint8Array, value: Uint8Array, spent: Node | null = null): Node {
    const filledBytes = Math.min(this.#payloadBytes + (this.#payloadBytes >> 4), PAYLOAD_BYTES_MAX);
    const heapBytes = Math.max(key.length + value.length, filledBytes);
    const reuses = spent !== null && !spent.#isShared && spent.#heap.length >= heapBytes;
    const leaf = reuses
      ? new Node(true, 0, 0)
      : new Node(true, this.#count + FIRST_ENTRIES, heapBytes);
    if (reuses) {
      leaf.#heap = spent.#heap;
      leaf.#table = spent.#table;
      spent.#heap = EMPTY_BYTES;
    }
    leaf.insertLeaf(0, flags, key, value);
    return leaf;
  }

  /** Moves the entries from `index` on into a new node. */
  splitAt(index: number): Node {
    assert(index > 0 && index < this.#count, "both halves of a split have entries");
    const right = new Node(this.isLeaf, this.#count - index + FIRST_ENTRIES);
    right.absorb(this, index, this.#count);
    this.#payloadBytes -= right.#payloadBytes;
    this.#count = index;
    if (!this.isLeaf) this.children.length = index;
    return right;
  }

  #insertEntry(
    index: number,
    flags: number,
    keyAt: number,
    keyBytes: number,
    valueAt: number,
    valueBytes: number,
  ): void {
    if ((this.#count + 1) * STRIDE > this.#table.length) {
      const table = new Int32Array(this.#table.length * 2);
      table.set(this.#table);
      this.#table = table;
    }
    const base = index * STRIDE;
    const table = this.#table;
    if (index < this.#count) table.copyWithin(base + STRIDE, base, this.#count * STRIDE);
    table[base] = flags;
    table[base + KEY_AT] = keyAt;
    table[base + KEY_BYTES] = keyBytes;
    table[base + VALUE_AT] = valueAt;
    table[base + VALUE_BYTES] = valueBytes;
    table[base + CHILD_CHECKSUM] = NO_CHECKSUM;
    this.#count++;
    this.#payloadBytes += keyBytes + valueBytes;
  }

  /** Copies bytes[start, end) to the heap and returns their position. */
  #append(bytes: Uint8Array, start: number, end: number): number {
    const at = this.#reserve(end - start);
    copyRange(bytes, start, end, this.#heap, at);
    return at;
  }

  #reserve(length: number): number {
    if (this.#heapBytes + length > this.#heap.length) this.#moveHeap(length);
    this.#heapBytes += length;
    return this.#heapBytes - length;
  }

  /**
   * Makes a larger heap, without unused parts if they are large. The old one stays for its views.
   */
  #moveHeap(lengthMore: number): void {
    if (this.#payloadBytes * 2 >= this.#heapBytes) {
      const heap = new Uint8Array(2 * (this.#heapBytes + lengthMore));
      copyRange(this.#heap, 0, this.#heapBytes, heap, 0);
      this.#heap = heap;
      return;
    }
    const size = Math.max(FIRST_HEAP_BYTES, 2 * (this.#payloadBytes + lengthMore));
    const heap = new Uint8Array(size);
    let end = 0;
    for (let i = 0; i < this.#count; i++) {
      const base = i * STRIDE;
      end = this.#move(heap, end, base + KEY_AT, this.#table[base + KEY_BYTES]!);
      if (this.isLeaf)
        end = this.#move(heap, end, base + VALUE_AT, this.#table[base + VALUE_BYTES]!);
    }
    this.#heap = heap;
    this.#heapBytes = end;
  }

  #move(heap: Uint8Array, end: number, slot: number, length: number): number {
    const from = this.#table[slot]!;
    copyRange(this.#heap, from, from + length, heap, end);
    this.#table[slot] = end;
    return end + length;
  }
}

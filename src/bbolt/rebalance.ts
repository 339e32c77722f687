/**
 * Balances a tree after removals and before it is written: removes empty nodes, merges nodes under
 * a quarter of a page with a neighbour, and replaces a root branch with one child by that child.
 */
import { compareBytes } from "../base/bytes.ts";
import type { Unit } from "./cursor.ts";
import { Node } from "./node.ts";
import type { Page } from "./page.ts";
import { PACKED_FILL_MIN } from "./spill.ts";

/** Part of the running transaction that rebalancing needs. */
export interface NodeStore {
  readonly pageBytes: number;
  page(pageId: number, checksum: number): Page;
  /** Called when a stored page becomes a node, which the commit will write. */
  noteChanged(page: Page): void;
  free(pageId: number, pageCount: number): void;
  damaged(pageId: number, reason: string): Error;
}

const UNDERFULL_DIVISOR = 4;

/** Returns the root of the balanced tree. */
export function rebalance(root: Node, store: NodeStore, fillPercent: number): Node {
  if (fillPercent >= PACKED_FILL_MIN) joinShrunkLeaves(root, store);
  balanceChildren(root, store);
  let top = root;
  while (!top.isLeaf && top.count <= 1) {
    const below = top.count === 0 ? new Node(true) : childNode(top, 0, store);
    if (top.pageCount > 0) store.free(top.pageId, top.pageCount);
    top = below;
  }
  return top;
}

/** Returns the child as a node, and reads it from its page if necessary. */
export function childNode(parent: Node, index: number, store: NodeStore): Node {
  const present = parent.children[index];
  if (present) return present;
  const page = store.page(parent.child(index), parent.childChecksum(index));
  refuseMisplaced(page, parent, index, store);
  store.noteChanged(page);
  const child = Node.fromPage(page);
  parent.children[index] = child;
  return child;
}

/** Throws if a child's keys are not between those of its parent for it and the next child. */
export function refuseMisplaced(page: Page, parent: Unit, index: number, store: NodeStore): void {
  if (page.count === 0) throw store.damaged(page.pageId, "is an empty leaf below a branch");
  const inOrder =
    compareBytes(page.key(0), parent.key(index)) >= 0 &&
    (index + 1 >= parent.count ||
      compareBytes(page.key(page.count - 1), parent.key(index + 1)) < 0);
  if (!inOrder) throw store.damaged(page.pageId, "has keys outside of its parent's bounds");
}

/**
 * Reads the neighbour with which an underfull leaf will be merged. Otherwise the commit, which
 * cannot pause, would have to read the neighbours of all such leaves from the disk.
 */
export function readNeighbour(parent: Node, index: number, store: NodeStore): void {
  const leaf = parent.children[index]!;
  if (leaf.count === 0 || parent.count < 2 || !isUnderfull(leaf, store.pageBytes)) return;
  childNode(parent, index > 0 ? index - 1 : 1, store);
}

/**
 * Joins adjacent leaves that have lost entries, so that they are written as fewer, full pages. The gaps are never
 * filled again in a bucket with ascending keys, so scattered removals would otherwise free no space.
 */
function joinShrunkLeaves(node: Node, store: NodeStore): void {
  for (let index = 0; index < node.children.length; index++) {
    const child = node.children[index];
    if (!child) continue;
    if (!child.isLeaf) joinShrunkLeaves(child, store);
    else if (index > 0 && child.shrunk && child.encodedBytes < store.pageBytes) {
      const left = node.children[index - 1];
      if (left?.shrunk && left.hasRoom(child.encodedBytes))
        index = joinNeighbour(node, index, store);
    }
  }
}

function balanceChildren(node: Node, store: NodeStore): void {
  if (node.isLeaf) return;
  let index = 0;
  while (index < node.count) {
    const child = node.children[index] ?? null;
    if (child === null) {
      index++;
      continue;
    }
    balanceChildren(child, store);
    if (!child.shrunk || !isUnderfull(child, store.pageBytes)) {
      index++;
    } else if (child.count === 0) {
      dropChild(node, index, store);
    } else if (node.count === 1) {
      // There is no neighbour here. This node is too small itself, and merges with one of its own.
      node.shrunk = true;
      index++;
    } else {
      index = joinNeighbour(node, index, store);
    }
  }
}

function isUnderfull(node: Node, pageBytes: number): boolean {
  return node.count < (node.isLeaf ? 1 : 2) || node.encodedBytes < pageBytes / UNDERFULL_DIVISOR;
}

function joinNeighbour(parent: Node, index: number, store: NodeStore): number {
  const left = index > 0 ? index - 1 : index;
  const target = childNode(parent, left, store);
  const source = childNode(parent, left + 1, store);
  if (target.isLeaf !== source.isLeaf) {
    throw store.damaged(source.pageId, "has a neighbour on another level of the tree");
  }
  const disordered =
    target.count > 0 &&
    source.count > 0 &&
    compareBytes(target.key(target.count - 1), source.key(0)) >= 0;
  if (disordered) throw store.damaged(target.pageId, "has keys that overlap its neighbour's range");
  target.absorb(source, 0, source.count);
  target.shrunk = true;
  dropChild(parent, left + 1, store);
  return left;
}

function dropChild(parent: Node, index: number, store: NodeStore): void {
  const child = parent.children[index]!;
  if (child.pageCount > 0) store.free(child.pageId, child.pageCount);
  parent.remove(index);
}

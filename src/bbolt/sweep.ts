/** Sweeps one leaf: finds it, and selects the entries to remove. tree-writer.ts removes them. */
import type { SweepJudge } from "./bucket.ts";
import type { TreeView, Unit } from "./cursor.ts";
import { Node } from "./node.ts";
import { DEPTH_MAX, type Page } from "./page.ts";
import { type NodeStore, refuseMisplaced } from "./rebalance.ts";

export interface PassingPages extends NodeStore {
  /** Returns a page that is valid until the next call. */
  passingPage(pageId: number, checksum: number): Page;
  /** Returns the same page in memory of its own. */
  lastingPage(page: Page): Page;
}

export interface LeafVerdict {
  readonly leaf: Unit;
  /** Entries to remove, in ascending order. */
  readonly removed: readonly number[];
  /** Number of entries that were judged. */
  readonly seen: number;
  /** Key that leads to the next leaf; null if there is none, or if the judge said "stop". */
  readonly next: Uint8Array | null;
}

/** Judges the entries at or after `from` in the leaf to which that key belongs. */
export function judgeLeaf(
  tree: TreeView,
  store: PassingPages,
  from: Uint8Array,
  judge: SweepJudge,
): LeafVerdict {
  let leaf = tree.rootUnit();
  let next: Uint8Array | null = null;
  for (let depth = 0; !leaf.isLeaf; depth++) {
    if (depth >= DEPTH_MAX) throw tree.damage(leaf.pageId, "is part of a loop");
    const parent = leaf;
    const found = parent.search(from);
    const index = found >= 0 ? found : Math.max(~found - 1, 0);
    if (index + 1 < parent.count) next = parent.key(index + 1);
    const changed = parent instanceof Node ? parent.children[index] : null;
    if (changed) leaf = changed;
    else {
      const page = store.passingPage(parent.child(index), parent.childChecksum(index));
      refuseMisplaced(page, parent, index, store);
      leaf = page;
    }
  }
  const found = leaf.search(from);
  const removed: number[] = [];
  let seen = 0;
  for (let index = found >= 0 ? found : ~found; index < leaf.count; index++) {
    if (leaf.isBucket(index)) continue;
    const verdict = judge(leaf, index);
    if (verdict === "stop") {
      next = null;
      break;
    }
    seen++;
    if (verdict === "remove") removed.push(index);
  }
  return { leaf, removed, seen, next };
}

/** Groups keys by the path in their names. */
import { budget, type Steps } from "./budget.ts";

const SLASH = 0x2f;
const COLON = 0x3a;
const PARTS = 2;
/** Longest path to look at, because keys may have any length. */
const BYTES_MAX = 128;
/** A group is small if it has less than this fraction of its parent. */
const SMALL_PART = 0.1;
/** Number of groups that a report can be expected to show for one parent. */
const SHOWN_GROUPS = 10;

/**
 * Returns the length of the first two parts of a key's path with their last slash or colon:
 * "/registry/pods/" of "/registry/pods/default/web-1", "user:" of "user:17". Returns 0 for a key
 * without parts.
 */
export function groupLength(key: Uint8Array): number {
  const end = Math.min(key.length, BYTES_MAX);
  let length = 0;
  let parts = 0;
  // A separator in front belongs to the first part.
  for (let at = 1; at < end && parts < PARTS; at++) {
    if (key[at] !== SLASH && key[at] !== COLON) continue;
    length = at + 1;
    parts++;
  }
  return length;
}

/** Returns the first part of a group's name: "/registry/" of "/registry/pods/", and "user:" of itself. */
export function parentGroup(name: string): string {
  return /^.[^/:]*[/:]/s.exec(name)?.[0] ?? name;
}

/**
 * Replaces the small groups of a parent by the parent, if those that a report would not show outweigh its largest
 * group. Keys such as /jobs/UUID/state then count for /jobs/, while the groups of /registry/ stay distinct. `parents`
 * has the sums of all keys by `parentGroup`, so `groups` need not be complete. The sums in `parents` are modified.
 */
export function* foldSmallGroups<Sum>(
  groups: Map<string, Sum>,
  parents: ReadonlyMap<string, Sum>,
  weightOf: (sum: Sum) => number,
  subtract: (from: Sum, part: Sum) => void,
): Steps<void> {
  const largestGroups = new Map<string, Sum[]>();
  for (const [name, sum] of groups) {
    const above = parentGroup(name);
    if (above !== name && parents.has(above)) {
      const largest = largestGroups.get(above) ?? [];
      largestGroups.set(above, largest);
      const weight = weightOf(sum);
      largest.splice(largest.findLastIndex((each) => weightOf(each) >= weight) + 1, 0, sum);
      largest.length = Math.min(largest.length, SHOWN_GROUPS);
    }
    budget.spend(0.25);
    if (budget.isSpent()) yield;
  }
  const kept = new Map<string, Sum[]>();
  for (const [name, largest] of largestGroups) {
    const [parent, own] = [parents.get(name)!, groups.get(name)];
    const hiddenWeight = largest.reduce((rest, each) => rest - weightOf(each), weightOf(parent));
    if (hiddenWeight - (own ? weightOf(own) : 0) > weightOf(largest[0]!)) {
      const large = largest.filter((sum) => weightOf(sum) >= SMALL_PART * weightOf(parent));
      for (const sum of large) subtract(parent, sum);
      groups.set(name, parent);
      kept.set(name, [parent, ...large]);
    }
    budget.spend(0.25);
    if (budget.isSpent()) yield;
  }
  for (const [name, sum] of groups) {
    if (kept.get(parentGroup(name))?.includes(sum) === false) groups.delete(name);
    budget.spend(0.25);
    if (budget.isSpent()) yield;
  }
}

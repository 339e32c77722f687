/** One pass over the database that verifies all checksums and adds the missing ones. */
export interface Scrub {
  /**
   * Works until the budget is spent, and returns true when the pass is done. Rewritten pages join
   * the open batch, which the caller must commit. Throws TreeDamage.
   */
  step(): boolean;
  readonly verifiedPages: number;
  /** Number of pages that had no checksum, or whose parent did not record it. */
  readonly rewrittenPages: number;
}

/**
 * Plan of a commit: what to write, in which order, with the two syncs that make it atomic. A test
 * can run it step by step and stop anywhere. The old state stays until the meta page is durable,
 * because its pages are never overwritten.
 */
export interface PageRun {
  /** First page. The buffers follow one another from there. */
  pageId: number;
  buffers: Uint8Array[];
}

export interface CommitPlan {
  transactionId: number;
  pageBytes: number;
  /**
   * New length of the file, set before the writes, so that later syncs need not store a length; 0
   * if it is long enough.
   */
  growToBytes: number;
  /** Length up to the last page in use. */
  neededBytes: number;
  /** Runs in ascending order, which do not touch each other. */
  runs: PageRun[];
  metaPageId: number;
  /** Null for a provisional commit, which writes no meta page. */
  meta: Uint8Array | null;
  /** Length to which the file may be cut once the meta page is durable, or null. */
  truncateToBytes: number | null;
}

export type CommitStep =
  | { kind: "grow"; sizeBytes: number; neededBytes: number }
  | { kind: "write"; position: number; buffers: Uint8Array[] }
  | { kind: "sync" }
  | { kind: "truncate"; sizeBytes: number };

/** Most bytes of one write, which the system copies in well under a millisecond. */
export const STEP_BYTES_MAX = 256 * 1024;

/** Returns the steps in order: [grow], writes, sync, meta write, sync, [truncate]. */
export function commitSteps(plan: CommitPlan): CommitStep[] {
  const steps: CommitStep[] = [];
  const { growToBytes: sizeBytes, neededBytes } = plan;
  if (sizeBytes > 0) steps.push({ kind: "grow", sizeBytes, neededBytes });
  for (const run of plan.runs) addWrites(steps, run.pageId * plan.pageBytes, run.buffers);
  steps.push({ kind: "sync" });
  if (plan.meta === null) return steps;
  const position = plan.metaPageId * plan.pageBytes;
  steps.push({ kind: "write", position, buffers: [plan.meta] });
  steps.push({ kind: "sync" });
  if (plan.truncateToBytes !== null) {
    steps.push({ kind: "truncate", sizeBytes: plan.truncateToBytes });
  }
  return steps;
}

/** Makes write steps of bounded size from the buffers. */
function addWrites(steps: CommitStep[], position: number, buffers: Uint8Array[]): void {
  let pending: Uint8Array[] = [];
  let start = position;
  let end = position;
  const flush = (): void => {
    if (pending.length > 0) steps.push({ kind: "write", position: start, buffers: pending });
    pending = [];
    start = end;
  };
  for (const buffer of buffers) {
    if (end - start + buffer.length > STEP_BYTES_MAX) flush();
    for (let from = 0; from < buffer.length; from += STEP_BYTES_MAX) {
      const isWhole = buffer.length <= STEP_BYTES_MAX;
      const piece = isWhole ? buffer : buffer.subarray(from, from + STEP_BYTES_MAX);
      pending.push(piece);
      end += piece.length;
      if (!isWhole) flush();
    }
  }
  flush();
}

/** Joins pages into runs. The pages must not overlap. */
export function joinRuns(
  pages: { pageId: number; bytes: Uint8Array }[],
  pageBytes: number,
): PageRun[] {
  const sorted = pages.toSorted((a, b) => a.pageId - b.pageId);
  const runs: PageRun[] = [];
  let end = -1;
  for (const { pageId, bytes } of sorted) {
    if (pageId === end) runs.at(-1)!.buffers.push(bytes);
    else runs.push({ pageId, buffers: [bytes] });
    end = pageId + bytes.length / pageBytes;
  }
  return runs;
}

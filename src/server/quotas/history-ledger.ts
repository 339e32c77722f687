/**
 * Tracks the size of the history by revision. The rows that remain after a compaction are those that were superseded
 * after its revision, so a few samples of the index's running total give their size without reading any of them.
 */
import type { Store } from "../../mvcc/index.ts";

type LedgerStore = Pick<
  Store,
  | "revision"
  | "compactRevision"
  | "isCompacting"
  | "isInTransaction"
  | "recordSizes"
  | "indexSize"
  | "keyCount"
>;

/** The total of superseded bytes at the end of a revision. */
interface Sample {
  readonly revision: number;
  readonly bytes: number;
}

/** A sample is added when the history has grown by this fraction, which bounds both their number and the error. */
const SAMPLE_FRACTION = 1 / 64;

export class HistoryLedger {
  readonly #store: LedgerStore;
  readonly #loadedBytes: () => number;
  #sizes: ReturnType<Store["recordSizes"]> | null = null;
  /** In ascending order. The first one is at the latest finished compaction. */
  #samples: Sample[] = [];

  /** `loadedBytes` estimates the history of a store that was just loaded, because the index does not know its size. */
  constructor(store: LedgerStore, loadedBytes: () => number) {
    this.#store = store;
    this.#loadedBytes = loadedBytes;
  }

  /** Returns the size of the rows that a compaction at the latest revision would remove. */
  bytes(): number {
    this.update();
    return this.#sizes!.supersededBytes - this.#samples[0]!.bytes;
  }

  /** Returns the revision at which a compaction would remove half of those bytes. */
  middleRevision(): number {
    const halfBytes = this.bytes() / 2;
    const latest = this.#latest();
    const bytes = latest.bytes - halfBytes;
    let before = this.#samples[0]!;
    for (const after of [...this.#samples, latest]) {
      if (after.bytes > bytes) {
        const fraction = (bytes - before.bytes) / (after.bytes - before.bytes);
        return before.revision + Math.ceil(fraction * (after.revision - before.revision));
      }
      before = after;
    }
    return latest.revision;
  }

  /** Follows the store. Called after entries were applied. */
  update(): void {
    const store = this.#store;
    if (store.recordSizes() !== this.#sizes) this.#restart();
    const samples = this.#samples;
    const { supersededBytes } = this.#sizes!;
    const grownBytes = supersededBytes - samples[samples.length - 1]!.bytes;
    if (grownBytes > (supersededBytes - samples[0]!.bytes) * SAMPLE_FRACTION) {
      samples.push(this.#latest());
    }
    const revision = store.compactRevision();
    if (revision <= samples[0]!.revision || store.isCompacting()) return;
    const { bytes } = [...samples, this.#latest()].findLast((each) => each.revision <= revision)!;
    this.#samples = [{ revision, bytes }, ...samples.filter((each) => each.revision > revision)];
  }

  /** Starts over with the state that was loaded at a start, or received as a snapshot. */
  #restart(): void {
    const store = this.#store;
    this.#sizes = store.recordSizes();
    const latest = this.#latest();
    const hasHistory = store.indexSize().revisions > store.keyCount();
    const bytes = latest.bytes - (hasHistory ? this.#loadedBytes() : 0);
    // An interrupted compaction must still lower the total when it finishes.
    const revision = store.isCompacting() ? 0 : Math.max(0, store.compactRevision());
    this.#samples = [{ revision, bytes }, latest];
  }

  #latest(): Sample {
    // A large deletion takes several turns, and its revision becomes visible only at the end.
    const revision = this.#store.revision() + Number(this.#store.isInTransaction());
    return { revision, bytes: this.#sizes!.supersededBytes };
  }
}

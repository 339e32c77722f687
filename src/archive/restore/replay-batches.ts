/** Commits a replay in batches, and removes compacted history if memory is scarce, as the archived member did. */
import { budget } from "../../base/budget.ts";
import type { RestoreMemory } from "../../io/index.ts";
import type { ReplicatedState } from "../../state/machine/index.ts";
import { bufferSizes } from "../format/buffer-sizes.ts";

/** Size that a write counts for at least, because each row also takes objects and a copy of a page. */
const WRITE_BYTES = 670;

export class ReplayBatches {
  readonly #memory: RestoreMemory | undefined;
  readonly #batchBytes: number;

  constructor(memory: RestoreMemory | undefined) {
    this.#memory = memory;
    this.#batchBytes = bufferSizes(memory?.limitBytes).batchBytes;
  }

  onApplied(state: ReplicatedState): void {
    const { database } = state;
    const bytes = Math.max(database.pendingBytes(), database.pendingWrites() * WRITE_BYTES);
    if (bytes > this.#batchBytes) this.commit(state);
  }

  /** Every compaction reads all live data, so they are left to the member while there is enough memory. */
  commit(state: ReplicatedState): void {
    if (this.#commit(state) && state.store.isCompacting()) this.finishCompactions(state);
  }

  finishCompactions(state: ReplicatedState): void {
    const { store, database } = state;
    // A sweep looks at durable rows only.
    database.commitNow();
    let committedBytes = store.rewrittenBytes;
    while (store.isCompacting() && !store.isCompactionPinned()) {
      budget.renew();
      store.compactionStep();
      if (store.rewrittenBytes - committedBytes < this.#batchBytes) continue;
      committedBytes = store.rewrittenBytes;
      this.#commit(state);
    }
    this.shrink(state);
  }

  /** Releases the free pages of a file in memory, unless the next batches will fill them. */
  shrink(state: ReplicatedState): void {
    const { database } = state;
    if (this.#memory?.isInMemory !== true) return;
    this.#commit(state);
    if (database.sizeBytes() - database.inUseBytes() < 2 * this.#batchBytes) return;
    const defragmentation = database.beginDefragmentation((done) => {
      this.#commit(state);
      done();
    });
    do budget.renew();
    while (defragmentation.step() !== "done");
  }

  #commit({ database }: ReplicatedState): boolean {
    database.commitNow();
    return this.#memory?.check?.() === true;
  }
}

/** Writes earlier values of keys back, for `cairn ctl undelete` and the console. */
import { BatchWriter, type Write } from "./batch-writer.ts";
import { quote } from "./bytes.ts";
import { type Store, TransferError } from "./store.ts";

/** Maximum number of keys that an error names. */
const NAMED_KEYS_MAX = 10;

/** A key is skipped if it was modified after it was read ("conflicts"), or if its lease has ended ("expired"). */
export type UndeleteOutcome = "written" | "deleted" | "conflicts" | "expired";

/** The number of keys with each outcome, and the state of the transactions. */
export interface UndeleteProgress extends Readonly<Record<UndeleteOutcome, number>> {
  readonly transactions: number;
  /** Revision of the last transaction. */
  readonly revision: number;
  /** Whether the last transaction may have been applied although its keys are not counted. */
  readonly isInDoubt: boolean;
}

export interface UndeleteOptions {
  readonly signal?: AbortSignal;
  /** Called once for each key. `count` is the number of keys with this outcome so far, including this one. */
  readonly onKey?: (key: Uint8Array, outcome: UndeleteOutcome, count: number) => void;
  /** Called after transactions were committed, and at the end, even after a failure. */
  readonly onProgress?: (progress: UndeleteProgress) => void;
}

/**
 * Writes the keys in as few transactions as the cluster's limits allow. If some keys fit into no transaction, it
 * throws TransferError after it has written the others.
 */
export async function undelete(
  store: Store,
  writes: AsyncIterable<Write>,
  { signal, onKey, onProgress }: UndeleteOptions,
): Promise<UndeleteProgress> {
  const counts = { written: 0, deleted: 0, conflicts: 0, expired: 0 };
  const writer = new BatchWriter<Write>(store, ({ key, isDeletion }, result) => {
    const applied = isDeletion ? "deleted" : "written";
    const outcome = result === "written" ? applied : result === "gone" ? "expired" : "conflicts";
    counts[outcome]++;
    onKey?.(key, outcome, counts[outcome]);
  });
  const tooLarge = { count: 0, names: [] as string[] };
  writer.onTooLarge = ({ key }) => {
    if (++tooLarge.count <= NAMED_KEYS_MAX) tooLarge.names.push(quote(key));
  };
  const progress = (): UndeleteProgress => {
    const { transactions, revision, isInDoubt } = writer;
    return { ...counts, transactions, revision, isInDoubt };
  };
  try {
    for await (const write of writes) {
      signal?.throwIfAborted();
      const { transactions } = writer;
      await writer.add([write], signal);
      if (writer.transactions > transactions) onProgress?.(progress());
    }
    await writer.flush(signal);
    signal?.throwIfAborted();
    if (tooLarge.count === 0) return progress();
    const { count, names } = tooLarge;
    throw new TransferError(
      `${count === 1 ? "1 key was" : `${count} keys were`} not written, because the value and the check for ` +
        "concurrent writes together exceed the maximum request size (--max-request-bytes): " +
        `${names.join(", ")}${count > names.length ? ", ..." : ""}. Keys written: ${counts.written}. ` +
        'Read a skipped value with "get --at", and write it with "put"',
    );
  } finally {
    onProgress?.(progress());
  }
}

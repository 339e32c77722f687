import { expiryChecker, scan, undelete, type Write } from "../../../transfer/index.ts";
import { prefixAddress } from "../parts/key-link.tsx";
import { bytesOfName, type KeyName, nameOfBytes, textOfName } from "../state/key-name.ts";
import type { ChangeSince } from "../state/past.ts";
import { refreshKeys } from "../state/writes.ts";
import { countText } from "../text/format.ts";
import { visibleName } from "../text/visible.ts";
import { runJob } from "./job.ts";
import { EXAMPLES_MAX } from "./key-groups.tsx";
import { memberStore } from "./member-store.ts";

const UNRECORDED_NOTE =
  "An earlier release did not record the deadline of some keys, so they expire at the current deadline of their lease";

/**
 * Writes a key's version at a revision again, with its deadline. A key that lives as long as a lease is renewed keeps
 * that lease, because the lease of the earlier version may belong to a client that has ended.
 */
export async function putKeyBack(name: KeyName, revision: number): Promise<void> {
  const { signal } = new AbortController();
  const store = memberStore(signal);
  const key = bytesOfName(name);
  const page = await store.readPage({ key, isPrefix: false, after: undefined, revision, limit: 1 });
  const before = page.records[0]!;
  const [now] = await store.readKeys([key]);
  const keepsLease = now !== undefined && now.expiry === undefined && before.expiry === undefined;
  const write = {
    ...before,
    lease: keepsLease ? now.lease : before.lease,
    expected: now?.revision ?? 0,
  };
  const { conflicts, expired } = await undelete(store, [write], { signal }).finally(refreshKeys);
  if (expired > 0) throw new Error("This key cannot be restored because its lease has expired.");
  if (conflicts > 0) throw new Error("This key was not restored because of a concurrent write.");
}

/** Restores the values and deadlines that keys had at a revision, unless they changed after `lost` was read. */
export function putKeysBack(
  prefix: KeyName,
  revision: number,
  lost: readonly ChangeSince[],
): Promise<boolean> {
  const description = {
    title: `Restore keys from revision ${countText(revision)}`,
    verb: "restored",
    total: lost.length,
    advice: "To finish, run the restore again before this revision is compacted.",
    destination: prefixAddress(prefix),
  };
  const expectedRevisions = new Map(lost.map(({ name, now }) => [name, now?.revision ?? 0]));
  return runJob(description, async (store, signal, report) => {
    const groupOf = (label: string) => ({ label, count: 0, examples: [] as { to: KeyName }[] });
    const changed = groupOf("skipped because of a concurrent write");
    const expired = groupOf("skipped because of an expired lease");
    const skipped = { conflicts: changed, expired };
    const stateOf = expiryChecker(store);
    const unrecorded: string[] = [];
    async function* writes(): AsyncGenerator<Write, void, void> {
      const selection = { key: bytesOfName(prefix), isPrefix: true };
      for await (const { records } of scan(store, selection, { revision })) {
        for (const record of records) {
          signal.throwIfAborted();
          const expected = expectedRevisions.get(nameOfBytes(record.key));
          if (expected === undefined) continue;
          if (unrecorded.length < EXAMPLES_MAX && (await stateOf(record)) === "unrecorded") {
            unrecorded.push(visibleName(textOfName(nameOfBytes(record.key))));
          }
          yield { ...record, expected };
        }
      }
    }
    await undelete(store, writes(), {
      signal,
      onKey(key, outcome, count) {
        if (outcome === "written" || outcome === "deleted") return;
        skipped[outcome].count = count;
        if (count <= EXAMPLES_MAX) skipped[outcome].examples.push({ to: nameOfBytes(key) });
      },
      onProgress: ({ written, transactions, isInDoubt }) =>
        report({
          done: written,
          transactions,
          isInDoubt,
          skipped: [changed, expired],
          note: unrecorded.length > 0 ? `${UNRECORDED_NOTE}: ${unrecorded.join(", ")}` : undefined,
        }),
    });
  });
}

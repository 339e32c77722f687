import { scan, undelete, type Write } from "../../../transfer/index.ts";
import { prefixAddress } from "../parts/key-link.tsx";
import { bytesOfName, type KeyName, nameOfBytes } from "../state/key-name.ts";
import type { ChangeSince } from "../state/past.ts";
import { countText } from "../text/format.ts";
import { runJob } from "./job.ts";
import { EXAMPLES_MAX } from "./key-groups.tsx";

/** Restores the values and leases that keys had at a revision, unless they changed after `lost` was read. */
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
    async function* writes(): AsyncGenerator<Write, void, void> {
      const selection = { key: bytesOfName(prefix), isPrefix: true };
      for await (const { records } of scan(store, selection, { revision })) {
        for (const record of records) {
          signal.throwIfAborted();
          const expected = expectedRevisions.get(nameOfBytes(record.key));
          if (expected !== undefined) yield { ...record, expected };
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
        report({ done: written, transactions, isInDoubt, skipped: [changed, expired] }),
    });
  });
}

// Generates the page on differences from etcd from the table in divergence.ts. `npm run docs` writes it, and
// divergence.test.ts checks that it is up to date.

import { join } from "node:path";
import { repositoryDirectory } from "../../support/reference.ts";
import { divergences, SECTIONS } from "./divergence.ts";

export const divergencePath = join(repositoryDirectory, "docs", "reference", "divergence.md");

const OPENING = `# Where cairn differs from etcd

cairn behaves like etcd 3.7, except for the deliberate differences on this page. Most rows were observed on etcd 3.5, and
are not known to have changed since. If you come from 3.5, [etcd's own changes](#changes-that-later-versions-of-etcd-also-made)
also affect you. The tests that compare cairn with etcd 3.5 fail on any difference that is not listed here.

- cairn and etcd members cannot vote in one cluster, and etcd needs an [export](../guides/migrating-from-etcd.md#roll-back-to-etcd) of cairn's data directory.
- A write that was applied can [fail with \`DATA_LOSS\`](writes.md#applied-writes-whose-response-fails) if its response cannot be sent.
- A member whose history has diverged rejects reads, where etcd first serves the wrong data.
- A member with a smaller quota than the others raises no alarm for writes that arrive through them.
- Logins are [delayed after wrong passwords](../guides/security.md#security-model).
- \`--bootstrap-defrag-threshold-megabytes\` only logs the free space, and some other [settings](configuration.md) have no effect.
`;

const LARGE_REVISIONS = `## Large revisions

If a watcher is up to date when a large revision is written, it receives the whole revision, including \`prev_kv\`, even if
a compaction follows. The compaction takes effect immediately, but frees no space until such watchers have caught up, or
30 seconds have passed. A compaction request with \`physical\` returns only after this wait.

A watcher may still need compacted events or \`prev_kv\` when those 30 seconds end, or when the member receives a snapshot.
The member then cancels the watcher with the compaction error. However, if the watcher's response is already partly sent, the
member ends the whole watch stream instead. The stream's error is the compaction error if only \`prev_kv\` is missing, and
Unavailable otherwise. A client that reconnects creates a new watcher, which gets no \`prev_kv\` at the compact revision, as
in etcd.

If a response would exceed 2 GiB and the watcher has not set \`fragment\`, the member cancels the watcher and states the reason.
`;

const cell = (text: string) => text.replaceAll("|", "\\|");

export function divergenceDocument(): string {
  const tables = Object.entries(SECTIONS).map(([section, [title, etcd, cairn]]) => {
    const rows = divergences
      .filter((each) => each.section === section)
      .map((each) => `| ${[each.topic, each.etcd, each.cairn].map(cell).join(" | ")} |`);
    return [`## ${title}\n`, `| | ${etcd} | ${cairn} |`, "|---|---|---|", ...rows, ""].join("\n");
  });
  return [OPENING, ...tables, LARGE_REVISIONS].join("\n");
}

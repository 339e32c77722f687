/** Faults that only show on slow links or disks. Random runs must find each of them. */
import type { Incident } from "../mutants/incidents.ts";

type Row = [name: string, focus: string, rule: string, file: string, from: string, to: string];

const ROWS: readonly Row[] = [
  [
    "Raft does not learn the index of the snapshot that is sent",
    "slowCatchUp",
    "needless-snapshot",
    "server/snapshots/snapshot-sender.ts",
    "reportIndex(message.to, metadata.index);",
    "",
  ],
  [
    "a leader steps down for its disk although the others are no faster",
    "slowDisks",
    "needless-election",
    "raft/leader.ts",
    "tickDiskComparison(core, leader)",
    "core.isDiskStalled()",
  ],
  [
    "heartbeats wait behind appends",
    "slowLinks",
    "needless-election",
    "peer/wire/message-codec.ts",
    '? "bulk" : "urgent"',
    '? "bulk" : "bulk"',
  ],
  [
    "a leader never steps down for its disk",
    "slowLeader",
    "no-progress",
    "raft/leader.ts",
    "tickDiskComparison(core, leader)",
    "false",
  ],
  [
    "an election times out while its votes are being synced",
    "slowElection",
    "",
    "raft/raft-member.ts",
    "if (isNewVote) this",
    "if (false) this",
  ],
  [
    "the thread waits for the sync of a directory",
    "slowDisks",
    "needless-election",
    "wal/snapshot-file.ts",
    "disk.syncDirectoryInBackground(directory, done)",
    "done(attempt(() => disk.syncDirectory(directory)))",
  ],
  [
    "a leader whose entries reach nobody stays",
    "bulkLeader",
    "no-progress",
    "server/fitness/leadership-policy.ts",
    "else if (handover &&",
    "else if (false &&",
  ],
  [
    "a shared outage keeps a leader with a hung disk in office",
    "sharedStall",
    "no-progress",
    "server/fitness/leadership-policy.ts",
    "else if (cause !== null)",
    "else if (false)",
  ],
];

export const slowMutants: readonly Incident[] = ROWS.map(
  ([name, focus, rule, file, from, to], at) => ({
    number: 701 + at,
    name,
    focus,
    rule: rule || undefined,
    edits: [{ file, from, to }],
  }),
);

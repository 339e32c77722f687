/** Counters that are cut to 32 bits, each with the quick test that must notice. A new cluster would not. */
import type { Incident } from "./incidents.ts";

const CLUSTER = "an old cluster keeps its promises to clients and watchers";
const ARCHIVE = "an old cluster passes the simulation of the archive";
const RESTORE = "an old cluster can be restored to any entry and revision";
const TRANSPORT = "an old cluster replicates over the real peer transport";

const MUTANTS = [
  [
    "Raft cuts the indexes from which it computes the commit index",
    CLUSTER,
    "raft/quorum.ts",
    "const value = values[i]!;",
    "const value = values[i]! >>> 0;",
  ],
  [
    "Raft cuts the term of a candidate",
    CLUSTER,
    "raft/election.ts",
    "const term = core.term + 1;",
    "const term = (core.term + 1) >>> 0;",
  ],
  [
    "a peer message cuts the accepted index",
    TRANSPORT,
    "peer/wire/message-fields.ts",
    'case "append-accepted":\n      return [tag, m.term, m.index];',
    'case "append-accepted":\n      return [tag, m.term, m.index >>> 0];',
  ],
  [
    "the log reads only the low half of an index",
    CLUSTER,
    "wal/batch-body.ts",
    "record.index =\n      view.getUint32(at + RECORD.index + 4, true) * TWO_32 +",
    "record.index =",
  ],
  [
    "the log reads only the low half of a term",
    CLUSTER,
    "wal/batch-body.ts",
    "record.term = (termHigh & 0xffffff) * TWO_32 +",
    "record.term =",
  ],
  [
    "MVCC reads only the low half of a stored revision",
    CLUSTER,
    "database/revision-key.ts",
    "return readBigEndian(bytes, at);",
    "return readBigEndian(bytes, at) >>> 0;",
  ],
  [
    "a watcher cuts the revision at which it begins",
    CLUSTER,
    "mvcc/watch/watcher.ts",
    "this.nextRevision = nextRevision;",
    "this.nextRevision = nextRevision >>> 0;",
  ],
  [
    "the archive cuts the last index of a log object",
    ARCHIVE,
    "archive/format/log-object.ts",
    "[last.index, last.term, last.digest],",
    "[last.index >>> 0, last.term, last.digest],",
  ],
  [
    "the archive cuts the revision of a mark",
    RESTORE,
    "archive/format/log-object.ts",
    "return { wallMs, index, revision, ...",
    "return { wallMs, index, revision: revision >>> 0, ...",
  ],
];

export const ageMutants: readonly Incident[] = MUTANTS.map(([name, test, file, from, to], at) => ({
  number: at + 1,
  name,
  test: { file: "test/simulation/cluster/age.test.ts", name: test },
  edits: [{ file, from, to }],
}));

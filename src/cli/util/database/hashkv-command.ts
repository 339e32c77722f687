/**
 * `hashkv`: computes the hash over keys and history in a file, equal to the hash that members
 * report for the revision.
 */
import { budget } from "../../../base/budget.ts";
import type { DiskFile } from "../../../io/index.ts";
import { KeyValueHashTask, type RevisionProblem } from "../../../mvcc/index.ts";
import { openFileStore } from "../../../storage/offline/index.ts";
import {
  badArguments,
  type Command,
  ExitCode,
  ExitError,
  type FlagSet,
  int64Flag,
} from "../../args/index.ts";
import type { UtilityContext } from "../context.ts";
import { withExpectedErrors } from "../expected-errors.ts";
import { type Fact, factPrinter } from "../facts.ts";
import { failIfWritesAreMissing, takeDatabase } from "./database-command.ts";

interface FileHash {
  readonly hash: number;
  readonly hashRevision: number;
  readonly compactRevision: number;
}

const FACTS: readonly Fact<FileHash>[] = [
  { heading: "HASH", key: "hash", field: "Hash", value: ({ hash }) => hash },
  {
    heading: "HASH REVISION",
    key: "hashRevision",
    field: "Hash revision",
    value: ({ hashRevision }) => hashRevision,
  },
  {
    heading: "COMPACT REVISION",
    key: "compactRevision",
    field: "Compact revision",
    value: ({ compactRevision }) => compactRevision,
  },
];

export const hashkvCommand: Command<UtilityContext> = {
  name: "hashkv",
  usage: "<filename>",
  short: "Prints the hash of the keys and their history in a database file or snapshot",
  wordCount: 1,
  flags: [int64Flag("rev", "hash up to this revision (0: latest)")],
  run: (context, flags) => withExpectedErrors(() => printHash(context, flags)),
};

function printHash(context: UtilityContext, flags: FlagSet): void {
  const revision = flags.number("rev");
  if (revision < 0) badArguments("--rev must be a revision, or 0 for the latest");
  const print = factPrinter(FACTS, flags.text("write-out"), context.output);
  const databasePath = flags.words[0]!;
  using member = takeDatabase(context, { databasePath }, "read", flags.number("timeout"));
  context.io.stdout.write(print(hashOf(member.database, revision)));
  failIfWritesAreMissing(context, databasePath);
}

function hashOf(file: DiskFile, wanted: number): FileHash {
  const hash = openFileStore(file).beginHash(wanted);
  if (!(hash instanceof KeyValueHashTask)) return typeof hash === "string" ? fail(hash) : hash;
  while (hash.step() !== true) budget.renew();
  return hash.result();
}

function fail(problem: RevisionProblem): never {
  const text =
    problem === "future"
      ? "mvcc: required revision is a future revision"
      : "mvcc: required revision has been compacted";
  throw new ExitError(ExitCode.error, text);
}

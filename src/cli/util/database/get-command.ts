/** `get`: reads keys from a snapshot or from the data directory of a stopped member. */

import { decodeKeyValue } from "../../../api/index.ts";
import { concatBytes, utf8 } from "../../../base/bytes.ts";
import { memberPaths } from "../../../base/member-paths.ts";
import type { Disk } from "../../../io/index.ts";
import { openFileStore } from "../../../storage/offline/index.ts";
import {
  badArguments,
  boolFlag,
  type Command,
  ExitCode,
  ExitError,
  type FlagSet,
  int64Flag,
} from "../../args/index.ts";
import { prefixRange, singleKey } from "../../output/key-range.ts";
import type { UtilityContext } from "../context.ts";
import { withExpectedErrors } from "../expected-errors.ts";
import { failIfWritesAreMissing, takeDatabase } from "./database-command.ts";

export const getCommand: Command<UtilityContext> = {
  name: "get",
  usage: "<snapshot or data directory> <key>",
  short: "Reads keys from a snapshot, or from the database of a stopped member",
  wordCount: 2,
  flags: [
    boolFlag("prefix", "read all keys that begin with <key>"),
    int64Flag("rev", "read as of this revision (0: latest)"),
    boolFlag(
      "decode",
      "decode Kubernetes objects, JSON, MessagePack and gzip values, and print them as YAML",
    ),
    boolFlag(
      "show-managed-fields",
      "with --decode, include the managedFields of Kubernetes objects",
    ),
  ],
  run: (context, flags) => withExpectedErrors(() => printKeys(context, flags)),
};

async function printKeys(context: UtilityContext, flags: FlagSet): Promise<void> {
  const [source, word] = flags.words as [string, string];
  if (flags.text("write-out") !== "simple")
    badArguments("get supports only the output format simple");
  const isList = flags.flag("prefix");
  const { key, range_end } = isList ? prefixRange(word) : singleKey(word);
  const path = databaseIn(context.disk, source);
  using member = takeDatabase(context, { databasePath: path }, "read", flags.number("timeout"));
  const options = { revision: flags.number("rev"), limit: 0, countOnly: false, keysOnly: false };
  const found = openFileStore(member.database).range(key, range_end, options);
  if (typeof found === "string") {
    const text = `the revision ${found === "future" ? "is in the future" : "was compacted"}`;
    throw new ExitError(ExitCode.error, text);
  }
  const records = found.kvs.map((record) => decodeKeyValue(record));
  const { stdout } = context.io;
  if (flags.flag("decode")) {
    const { readableRecords } = await import("../../output/readable-records.ts");
    const showsManagers = flags.flag("show-managed-fields");
    stdout.write(readableRecords(records, isList, showsManagers, stdout.isTTY === true));
  } else {
    const end = utf8("\n");
    stdout.write(concatBytes(records.flatMap((each) => [each.key, end, each.value, end])));
  }
  // This comes last, because the keys that remain may be all that can be saved.
  failIfWritesAreMissing(context, path, options.revision <= 0);
}

/** A data directory has its database in a folder. */
function databaseIn(disk: Disk, source: string): string {
  const { databasePath } = memberPaths(source.replace(/\/+$/, ""), "");
  return disk.exists(databasePath) ? databasePath : source;
}

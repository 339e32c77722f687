/**
 * `defrag`: rewrites the database of a stopped member, of cairn or etcd, without its free pages.
 * The new file replaces the old one only when it is complete and durable, so a crash leaves one of
 * the two intact.
 */

import { withoutEndSlash } from "../../../base/directory-path.ts";
import { memberPaths } from "../../../base/member-paths.ts";
import { TreeCheck, TreeCompact, TreeFile } from "../../../bbolt/index.ts";
import { attempt, type Disk, type DiskFile } from "../../../io/index.ts";
import { switchDatabase } from "../../../storage/index.ts";
import { type Command, ExitError, stringFlag } from "../../args/index.ts";
import { byteSizeText } from "../../output/index.ts";
import type { UtilityContext } from "../context.ts";
import { takeDatabase, withExpectedErrors } from "./database-command.ts";
import { toolLog } from "./tool-log.ts";

const PAGE_CACHE_BYTES = 64 << 20;
const ENTRIES_PER_STEP = 100_000;

export const defragCommand: Command<UtilityContext> = {
  name: "defrag",
  short: "Defragments the database file of a stopped member",
  flags: [{ ...stringFlag("data-dir", "the stopped member's data directory"), required: true }],
  run: (context, flags) =>
    defragmentFiles(context, flags.text("data-dir"), flags.number("timeout")),
};

export async function defragmentFiles(
  context: UtilityContext,
  dataDirectory: string,
  timeoutMs: number,
): Promise<void> {
  try {
    await withExpectedErrors(() => defragment(context, dataDirectory, timeoutMs));
  } catch (error) {
    if (!(error instanceof ExitError)) throw error;
    const text = `Failed to defragment etcd data[${dataDirectory}] (${error.message})`;
    throw new ExitError(error.code, text);
  }
}

function defragment(context: UtilityContext, dataDirectory: string, timeoutMs: number): void {
  const { clock } = context;
  const log = toolLog(context, "util/defrag");
  const paths = memberPaths(withoutEndSlash(dataDirectory), "");
  const path = paths.databasePath;
  const inUseAdvice = "To defrag a running etcd instance, omit --data-dir.";
  using member = takeDatabase({ ...context, inUseAdvice }, paths, "write", timeoutMs);
  const { disk, database: file } = member;
  const startMs = clock.monotonicMs();
  const before = file.sizeBytes();
  log("defragmenting", [
    ["path", path],
    ["current-db-size-bytes", before],
    ["current-db-size", byteSizeText(before)],
  ]);
  const after = rewrite(disk, file, `${path}.tmp`);
  switchDatabase(disk, `${path}.tmp`, path, { keepsIndex: true });
  log("finished defragmenting directory", [
    ["path", path],
    ["current-db-size-bytes-diff", after - before],
    ["current-db-size-bytes", after],
    ["current-db-size", byteSizeText(after)],
    ["took", `${Math.round(clock.monotonicMs() - startMs)}ms`],
  ]);
}

/** Writes the compacted file and returns its size. */
function rewrite(disk: Disk, from: DiskFile, path: string): number {
  if (disk.exists(path)) disk.remove(path);
  const options = { pageCacheBytes: PAGE_CACHE_BYTES };
  const source = TreeFile.open(from, { ...options, readOnly: true });
  const file = disk.open(path, { create: true, exclusive: true });
  const read = source.beginRead();
  try {
    const check = new TreeCheck(read);
    check.run();
    if (check.damage !== null) throw check.damage;
    const target = TreeFile.open(file, { ...options, pageBytes: source.pageBytes });
    const compact = new TreeCompact(read, target);
    for (;;) {
      const progress = compact.step(ENTRIES_PER_STEP);
      if (progress === "done") break;
      if (progress === "commit") compact.commitNow();
    }
    // If a meta page is lost, the other one must not describe a partial copy.
    target.beginWrite().commitNow();
    // Drop the preallocated space, which only a running member needs.
    file.truncate(target.sizeBytes());
    file.syncNow();
    return file.sizeBytes();
  } catch (error) {
    attempt(() => disk.remove(path));
    throw error;
  } finally {
    read.close();
    file.close();
  }
}

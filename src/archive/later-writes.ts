/** Finds out whether clients still used a timeline after some time. */
import { ENTRY_COMMAND } from "../base/entry-kind.ts";
import type { Entry } from "../raft/index.ts";
import { CommandKind, decodeCommand } from "../state-machine/index.ts";
import type { ArchiveFiles } from "./archive-files.ts";
import { ArchiveProblem } from "./archive-problem.ts";
import { damageOf } from "./find-moment.ts";

const KEY_WRITES: readonly number[] = [CommandKind.put, CommandKind.deleteRange, CommandKind.txn];

/**
 * Returns whether a client wrote keys after `timeMs`; true if the log does not reach back that far.
 * Starts, stops, elections and expiring leases do not count, because an abandoned cluster has them, too.
 */
export async function hasWritesAfter(
  archive: ArchiveFiles,
  timeline: string,
  timeMs: number,
): Promise<boolean> {
  const { logs, merged } = await archive.listing(timeline, "log", "merged");
  const files = [...merged, ...logs].sort((one, other) => {
    return other.last - one.last || one.first - other.first;
  });
  let oldest = (files[0]?.last ?? 0) + 1;
  for (const file of files) {
    if (file.first >= oldest) continue;
    const objects = file.last + 1 < oldest ? null : await archive.log(file).catch(damageOf);
    if (objects === null || objects instanceof ArchiveProblem) return true;
    for (const { entries, marks, wallMs = marks.at(-1)?.wallMs } of objects.toReversed()) {
      if (wallMs !== undefined && wallMs <= timeMs) return false;
      if (entries.some(isKeyWrite)) return true;
    }
    oldest = file.first;
  }
  return oldest > 1;
}

function isKeyWrite({ kind, data }: Entry): boolean {
  return kind === ENTRY_COMMAND && KEY_WRITES.includes(decodeCommand(data)?.kind ?? 0);
}

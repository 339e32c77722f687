/**
 * Stores the addresses of the other members for a joining member, in a file beside the log, until
 * its state lists them. After a restart in between, the member can still answer the others. Losing
 * the file loses no data, but the member then waits for ever and has to be removed and added again.
 */
import { NewerFormat } from "../../base/newer-format.ts";
import { attempt, type Disk } from "../../io/index.ts";
import type { PeerAddress } from "../../peer/index.ts";
import { decodeMember, encodeMember } from "../../state/cluster/index.ts";
import { readTextFile, writeTextFile } from "../layout/json-file.ts";

const FILE = "joining.json";
const BYTES_MAX = 1 << 20;

/** Writes the record durably. Called before the log is created. */
export function writeJoinRecord(
  disk: Disk,
  directory: string,
  remotes: readonly PeerAddress[],
): void {
  const rows = remotes.map(({ id, peerUrls }) =>
    encodeMember({ id, peerUrls, name: "", clientUrls: [], isLearner: false }),
  );
  const text = rows.map((row) => `${row}\n`).join("");
  removeJoinRecord(disk, directory);
  writeTextFile(disk, `${directory}/${FILE}`, text, { isSynced: true });
  disk.syncDirectory(directory);
}

/** Reads the record. Returns no members if there is none, and skips malformed lines. */
export function readJoinRecord(disk: Disk, directory: string): PeerAddress[] {
  const path = `${directory}/${FILE}`;
  if (!disk.exists(path)) return [];
  const lines = readTextFile(disk, path, BYTES_MAX).split("\n");
  // Later versions begin the file with a line that names its version.
  if (Number(/^\{"version":(\d+)/.exec(lines[0]!)?.[1] ?? 1) > 1) throw new NewerFormat(path);
  const members = lines.map(decodeMember).filter((member) => member !== undefined);
  return members.map(({ id, peerUrls }) => ({ id, peerUrls }));
}

/** Removes the record. If this fails, the record is ignored once the state lists members. */
export function removeJoinRecord(disk: Disk, directory: string): void {
  const path = `${directory}/${FILE}`;
  if (disk.exists(path)) attempt(() => disk.remove(path));
}

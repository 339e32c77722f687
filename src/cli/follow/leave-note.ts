/**
 * Note that a member is leaving etcd, with the revision up to which it has the data. It is written
 * before the member is removed there. If the member is interrupted before it has become a cluster
 * of its own, the next start asks etcd for the state: the member continues to follow, or completes
 * the change.
 */
import { EtcdError } from "../../api/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { BunDisk } from "../../io/bun/index.ts";
import type { Disk, Logger } from "../../io/index.ts";
import { hexId } from "../../state/cluster/index.ts";
import { StartProblem } from "../../storage/index.ts";
import type { SourceCluster } from "./source-cluster.ts";

export interface LeaveNote {
  readonly memberId: bigint;
  readonly revision: number;
}

const TEXT = /^([0-9a-f]{1,16}) (\d+)\n$/;
const BYTES_MAX = 64;
const realDisk = new BunDisk();

function pathIn(dataDirectory: string): string {
  return `${dataDirectory}/member/leaves-etcd`;
}

/** Writes the note; it is durable when the function returns. */
export function writeLeaveNote(
  dataDirectory: string,
  { memberId, revision }: LeaveNote,
  disk: Disk = realDisk,
): void {
  removeLeaveNote(dataDirectory, disk);
  const bytes = utf8(`${hexId(memberId)} ${revision}\n`);
  const file = disk.open(pathIn(dataDirectory), { create: true });
  try {
    file.writeAt(bytes, 0, bytes.length, 0);
    file.syncNow();
  } finally {
    file.close();
  }
  disk.syncDirectory(`${dataDirectory}/member`);
}

/**
 * Returns null when there is no note. An incomplete note counts as none, because the member had not
 * been removed yet.
 */
export function readLeaveNote(dataDirectory: string, disk: Disk = realDisk): LeaveNote | null {
  const path = pathIn(dataDirectory);
  if (!disk.exists(path)) return null;
  const file = disk.open(path, { readOnly: true });
  try {
    const bytes = new Uint8Array(BYTES_MAX);
    const match = TEXT.exec(utf8Text(bytes.subarray(0, file.readAt(bytes, 0, BYTES_MAX, 0))));
    return match && { memberId: BigInt(`0x${match[1]}`), revision: Number(match[2]) };
  } finally {
    file.close();
  }
}

export function removeLeaveNote(dataDirectory: string, disk: Disk = realDisk): void {
  const path = pathIn(dataDirectory);
  if (disk.exists(path)) disk.remove(path);
}

/**
 * Returns true if the member has left etcd with all data. If the member is still in the cluster,
 * its fence against writes is removed. Throws StartProblem when etcd does not answer or was written
 * to since.
 */
export async function hasLeft(
  { memberId, revision }: LeaveNote,
  source: SourceCluster,
  log: Logger,
): Promise<boolean> {
  const left = `this member was interrupted while leaving etcd at revision ${revision}`;
  let newest: number;
  try {
    if (await source.has(memberId)) {
      await source.setFence(memberId, false);
      log.warn(`${left}; it is still a learner in etcd and continues to follow etcd`);
      return false;
    }
    newest = await source.revision();
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    throw new StartProblem(
      `${left}, and etcd could not be queried to see whether the member was removed ` +
        `(${error.message}). Start this member again when etcd is reachable. If etcd is ` +
        "stopped and has accepted no writes since that revision, start this member once " +
        "with `cairn server --force-new-cluster` instead",
    );
  }
  if (newest === revision) return true;
  throw new StartProblem(
    `${left}, and etcd has accepted writes since then (it is now at ` +
      `revision ${newest}). Keep using etcd, which has all the data, and ` +
      "restart the migration with an empty data directory",
  );
}

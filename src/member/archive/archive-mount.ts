/**
 * Remembers where the file system of a directory archive is mounted. A member that restarts before the mount then
 * sees an outage of the store, instead of an empty archive that it would fill on the local disk.
 */
import * as z from "zod/mini";
import { directoryOfUrl, findMountPoint, isAddedMount } from "../../io/bun/index.ts";
import type { MemberOptions } from "../../server/index.ts";
import { readJsonFile, writeJsonFile } from "../../storage/index.ts";
import type { RunningMember } from "../running-member.ts";

const FILE = "archive-mount.json";
const FORM = z.object({ archive: z.string(), mountPoint: z.string() });

/** Returns the mount point at an earlier start with the same address, or undefined if there was none. */
export function expectedMountPoint(
  { disk, dataDirectory }: MemberOptions,
  archive: string,
): string | undefined {
  if (directoryOfUrl(archive) === null) return undefined;
  const stored = readJsonFile(disk, `${dataDirectory}/member`, FILE, FORM);
  return stored?.archive === archive ? stored.mountPoint : undefined;
}

/** Records a new mount point once the file system responds. If the member ends first, the next start does so. */
export async function rememberMountPoint(running: RunningMember, archive: string): Promise<void> {
  if (directoryOfUrl(archive) === null) return;
  const ended = new AbortController();
  void running.ended.then(() => ended.abort());
  const mountPoint = await findMountPoint(archive, ended.signal).catch(() => null);
  if (mountPoint === null || running.isStopping) return;
  const { options } = running.member;
  const expected = expectedMountPoint(options, archive);
  if (expected !== undefined && !isAddedMount(mountPoint, expected)) return;
  writeJsonFile(options.disk, `${options.dataDirectory}/member`, FILE, { archive, mountPoint });
}

/** Reads and atomically replaces the small files beside a member's data. */
import type * as z from "zod/mini";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { jsonText } from "../../base/json-ids.ts";
import { parseStored } from "../../base/stored-json.ts";
import { type Disk, type DiskFile, synced } from "../../io/index.ts";

/** Returns null if there is no such file. Throws DiskError, NewerFormat. */
export function readJsonFile<Value>(
  disk: Disk,
  directory: string,
  name: string,
  schema: z.ZodMiniType<Value>,
): Value | null {
  const path = `${directory}/${name}`;
  return disk.exists(path) ? parseStored(readTextFile(disk, path), path, schema) : null;
}

export function readTextFile(disk: Disk, path: string, bytesMax: number = Infinity): string {
  const file = disk.open(path, { readOnly: true });
  try {
    const bytes = new Uint8Array(Math.min(file.sizeBytes(), bytesMax));
    return utf8Text(bytes.subarray(0, file.readAt(bytes, 0, bytes.length, 0)));
  } finally {
    file.close();
  }
}

export function writeJsonFile(disk: Disk, directory: string, name: string, value: object): void {
  const path = `${directory}/${name}`;
  writeTextFile(disk, `${path}.next`, jsonText(value), { isSynced: true });
  disk.rename(`${path}.next`, path);
  disk.syncDirectory(directory);
}

/** Like `writeJsonFile`, with the syncs on another thread. `checkActive` throws to abort. */
export async function writeJsonFileInBackground(
  disk: Disk,
  directory: string,
  name: string,
  value: object,
  checkActive: () => void,
): Promise<void> {
  const path = `${directory}/${name}`;
  const file = disk.open(`${path}.next`, { create: true });
  try {
    writeText(file, jsonText(value));
    await synced((done) => file.sync(done));
  } finally {
    file.close();
  }
  checkActive();
  disk.rename(`${path}.next`, path);
  await synced((done) => disk.syncDirectoryInBackground(directory, done));
  checkActive();
}

/** Writes a file in place. It need not be synced if its loss in a power failure is harmless. */
export function writeTextFile(
  disk: Disk,
  path: string,
  text: string,
  { isSynced = false } = {},
): void {
  const file = disk.open(path, { create: true });
  try {
    writeText(file, text);
    if (isSynced) file.syncNow();
  } finally {
    file.close();
  }
}

/** Replaces the contents of an open file. It is truncated last, so that a rejected write does not cut it short. */
export function writeText(file: DiskFile, text: string): void {
  const bytes = utf8(text);
  file.writeAt(bytes, 0, bytes.length, 0);
  file.truncate(bytes.length);
}

/** Removes a file durably. Returns false if there was none. */
export function removeFile(disk: Disk, directory: string, name: string): boolean {
  if (!disk.exists(`${directory}/${name}`)) return false;
  disk.remove(`${directory}/${name}`);
  disk.syncDirectory(directory);
  return true;
}

/** Keeps the files that a tool creates usable for a member that runs as another user. */
import * as fs from "node:fs";
import { dirname } from "node:path";

const READ_WRITE_BITS = 0o666;
const READ_BITS = 0o444;
const OWNER_BITS = 0o600;

/**
 * Gives a new file or directory the owner, group and mode of `model`. Without a model, root gives it to the owner of
 * its directory. Other users cannot give files away, but they and the member then share access through the group.
 */
export function inheritPermissions(path: string, descriptor: number, model?: fs.Stats): void {
  const isRoot = process.getuid?.() === 0;
  if (model === undefined) {
    const { uid, gid } = fs.statSync(dirname(path));
    if (isRoot && uid !== 0) fs.fchownSync(descriptor, uid, gid);
    return;
  }
  const own = fs.fstatSync(descriptor);
  // A model that belongs to root may itself be the leftover of another tool.
  const uid = isRoot ? model.uid || fs.statSync(dirname(path)).uid : own.uid;
  const bits = (model.mode & READ_WRITE_BITS) | OWNER_BITS;
  try {
    fs.fchmodSync(descriptor, own.isDirectory() ? bits | ((bits & READ_BITS) >> 2) : bits);
    fs.fchownSync(descriptor, uid, model.gid);
  } catch (error) {
    // A failure is harmless if this is the member's own user, or if everybody has access.
    if (own.uid === model.uid || bits === READ_WRITE_BITS) return;
    fs.rmSync(path, { recursive: true });
    throw error;
  }
}

/**
 * Chooses the socket of a directory's shared member. It is not in the data directory, because the path of a socket is
 * limited to about 100 bytes, and because file watchers, copy tools and some file systems fail on sockets.
 */
import { createHash } from "node:crypto";
import { accessSync, constants, lstatSync, mkdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { MemberError } from "./member-error.ts";

const PRIVATE_MODE = 0o700;

export function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/**
 * `identity` comes from `ensureDirectory`.
 * TMPDIR is only a fallback, because a service and a shell often differ in it.
 */
export function socketPathOf(
  identity: string,
  temporary: string = isWritable("/tmp") ? "/tmp" : tmpdir(),
): string {
  const user = process.geteuid!();
  const parent = resolve(temporary, `cairn-kv-${user}`);
  try {
    mkdirSync(parent, { recursive: true, mode: PRIVATE_MODE });
  } catch (error) {
    throw new MemberError(`cannot create a directory for sockets: ${(error as Error).message}`);
  }
  const found = lstatSync(parent);
  if (!found.isDirectory() || found.uid !== user || (found.mode & 0o777) !== PRIVATE_MODE) {
    throw new MemberError(`${parent} must be a directory that only user ${user} can enter`);
  }
  return join(parent, createHash("sha256").update(identity).digest("hex").slice(0, 24));
}

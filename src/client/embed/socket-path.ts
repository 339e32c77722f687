/**
 * Chooses the socket of a directory's shared member. It is in the data directory only if nothing else is writable,
 * because the path of a socket is limited to about 100 bytes, and because file watchers, copy tools and some file
 * systems fail on sockets.
 */
import { createHash, randomBytes } from "node:crypto";
import { accessSync, chmodSync, constants, existsSync, lstatSync, mkdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { CONTROL_SUFFIX } from "../../base/control-protocol.ts";
import { MemberError } from "./member-error.ts";

const PRIVATE_MODE = 0o700;
/** The limit of macOS, which is a little lower than that of Linux. */
const PATH_BYTES_MAX = 103;
const OWN_SOCKETS = ".sockets";

export function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns the places where the member may listen, the best one first. `identity` comes from `identityOf`.
 * TMPDIR is only a fallback, because a service and a shell often differ in it.
 */
export function socketPathsOf(
  directory: string,
  identity: string,
  temporaries: readonly string[] = ["/tmp", tmpdir()],
): string[] {
  const name = createHash("sha256").update(identity).digest("hex").slice(0, 24);
  const paths = temporaries.map((each) => resolve(each, `cairn-kv-${process.geteuid!()}`, name));
  return [...new Set(paths), join(directory, OWN_SOCKETS, "member")].filter(
    (path) => Buffer.byteLength(path + CONTROL_SUFFIX) <= PATH_BYTES_MAX,
  );
}

/** Returns the URL for one run of the member at this path. */
export function newClientUrl(path: string): string {
  return `unix://${path}-${randomBytes(5).toString("base64url")}`;
}

/** Returns whether a URL has the form that the member of a directory publishes, in this or an earlier release. */
export function isStoreUrl(url: string): boolean {
  return /^unix:\/\/.*\/(?:cairn-kv-\d+\/[\da-f]{24}|\.sockets\/member)(?:-[\w-]{7})?$/.test(url);
}

/** Returns whether a member has created its socket at this path, in a directory that can be trusted. */
export function hasSocket(path: string): boolean {
  return existsSync(path + CONTROL_SUFFIX) && isPrivate(dirname(path));
}

/** Returns the first path at which a socket can be created, or null if there is none. */
export function prepareSocket(paths: readonly string[]): string | null {
  for (const path of paths) {
    const parent = dirname(path);
    try {
      mkdirSync(parent, { recursive: true, mode: PRIVATE_MODE });
      // Kubernetes opens all directories of a volume to the pod's group whenever it mounts the volume.
      if (parent.endsWith(OWN_SOCKETS)) chmodSync(parent, PRIVATE_MODE);
    } catch {
      continue;
    }
    if (!isPrivate(parent)) {
      throw new MemberError(
        `${parent} must be a directory that only user ${process.geteuid!()} can enter`,
      );
    }
    if (isWritable(parent)) return path;
  }
  return null;
}

function isPrivate(directory: string): boolean {
  const found = lstatSync(directory);
  const isOwn = found.isDirectory() && found.uid === process.geteuid!();
  return isOwn && (found.mode & 0o777) === PRIVATE_MODE;
}

/**
 * Prepares the data directory: creates it, checks that it is writable, and warns about unusual
 * permissions.
 */
import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileErrorText } from "../../base/file-error-text.ts";
import {
  FORMER_MEMBER,
  INCOMPLETE_COPY,
  incompleteCopyMessage,
  memberPaths,
  UNFINISHED_RESTORE,
} from "../../base/member-paths.ts";
import { type Disk, DiskError, isNoSpace, type Logger } from "../../io/index.ts";
import { finishMemberMove } from "../layout/move-member.ts";
import { StartProblem } from "../start/start-problem.ts";
import { misplacedMember } from "./misplaced-member.ts";

/** Deletes /var/lib/etcd when Debian's etcd is purged, even if it was removed long before. */
const DEBIAN_PURGE_SCRIPT = "/var/lib/dpkg/info/etcd-server.postrm";
const PRIVATE_MODE = 0o700;
const PERMISSION_BITS = 0o777;
const EXPECTED = new Set([
  "member",
  "member.replaced",
  FORMER_MEMBER,
  "restored-copy",
  "proxy",
  "fixtures",
  "lost+found",
]);

export function prepareDataDirectory(
  disk: Disk,
  path: string,
  log: Logger,
  clusterState: string,
): StartProblem | null {
  const kind = existsSync(join(path, "member")) ? "member" : "empty";
  log.info("Initialize and start etcd server", { "data-dir": path, "dir-type": kind });
  if (`${resolve(path)}/`.startsWith("/var/lib/etcd/") && existsSync(DEBIAN_PURGE_SCRIPT)) {
    log.warn(
      "a purge of the package etcd-server would delete this member's data. Replace that package " +
        "with cairn's, as described in docs/guides/migrating-from-etcd.md",
      { "data-dir": path },
    );
  }
  try {
    const before = statSync(path, { throwIfNoEntry: false });
    if (before === undefined) disk.makeDirectory(path);
    else {
      if (before.isDirectory()) finishMemberMove(disk, path);
      if (before.isDirectory() && disk.isDirectory(join(path, INCOMPLETE_COPY))) {
        return new StartProblem(incompleteCopyMessage(path));
      }
      const hasDatabase = existsSync(memberPaths(path, "").databasePath);
      if (!hasDatabase && existsSync(join(path, UNFINISHED_RESTORE))) return midRestore(path);
      // A member that joins again begins without its earlier data, which may lie beside.
      const misplaced = clusterState === "new" ? misplacedMember(path) : null;
      if (misplaced !== null) return new StartProblem(misplaced);
      warnOfOddities(path, before.mode, log);
    }
  } catch (error) {
    if (isNoSpace(error)) throw error;
    if (error instanceof DiskError && error.operation !== "mkdir") return refusal(error.message);
    return refusal(fileErrorText("mkdir", path, error));
  }
  const probe = join(path, ".touch");
  try {
    disk.open(probe, { create: true }).close();
    rmSync(probe);
  } catch (error) {
    // A member may be able to start without creating a file.
    const hint = kind === "empty" ? ". If its volume is not mounted yet, mount it first" : "";
    if (!isNoSpace(error)) return refusal(fileErrorText("open", probe, error) + hint);
  }
  return null;
}

function midRestore(path: string): StartProblem {
  return new StartProblem(
    `a restore into ${path} is running or was interrupted. If it is ` +
      "running, wait for it to finish; otherwise run it again. To start " +
      `without the restored data, remove ${join(path, UNFINISHED_RESTORE)}`,
  );
}

function refusal(why: string): StartProblem {
  return new StartProblem(`cannot access data directory: ${why}`);
}

function warnOfOddities(path: string, mode: number, log: Logger): void {
  for (const name of readdirSync(path).sort()) {
    if (EXPECTED.has(name)) continue;
    const fields = { filename: name, "data-dir": path };
    log.warn("found invalid file under data directory", fields);
  }
  if (process.platform !== "win32" && (mode & PERMISSION_BITS) !== PRIVATE_MODE) {
    log.warn("check file permission", {
      error:
        `directory "${path}" exist, but the permission is "d${modeText(mode)}". The recommended permission is ` +
        `"-${modeText(PRIVATE_MODE)}" to prevent possible unprivileged access to the data`,
    });
  }
}

/** Formats the permissions like ls: rwxr-xr-x. */
function modeText(mode: number): string {
  let text = "";
  for (let bit = 8; bit >= 0; bit--) text += (mode >> bit) & 1 ? "rwx"[(8 - bit) % 3] : "-";
  return text;
}

/**
 * Makes etcd exit before it opens this member's files. It would otherwise open the database and rename all snapshot
 * files before it rejects the log. etcd first tests the directory by writing `.touch`, which fails on a directory.
 */
export function lockOutEtcd(disk: Disk, snapshotDirectory: string, log: Logger): void {
  try {
    disk.makeDirectory(join(snapshotDirectory, ".touch"));
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    // A member must still start on a full disk.
    log.warn("failed to protect the data directory from etcd", { error: error.message });
  }
}

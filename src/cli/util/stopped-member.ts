/** Gives a command the files of a stopped member, and keeps members and other commands away from them meanwhile. */

import { withoutEndSlash } from "../../base/directory-path.ts";
import {
  dataDirectoryOf,
  type MemberPaths,
  memberPaths,
  otherOwnerMessage,
} from "../../base/member-paths.ts";
import { BunDisk } from "../../io/bun/index.ts";
import { type Disk, DiskError, type DiskFile } from "../../io/index.ts";
import { type Conflict, takeDataDirectory } from "../../storage/index.ts";
import { RepairProblem } from "../../storage/offline/index.ts";
import { OwnerRecord } from "../../storage/system/index.ts";
import { ExitCode, ExitError, type FlagSet } from "../args/index.ts";
import type { UtilityContext } from "./context.ts";

export interface ToolContext extends Pick<UtilityContext, "disk" | "clock" | "io"> {
  /** What to do about a running member, if there is a better way than stopping it. */
  readonly inUseAdvice?: string;
}

/** The database may also be a file outside of any data directory, such as a snapshot. */
export interface ToolPaths {
  readonly databasePath: string;
  readonly walDirectory?: string;
}

export interface StoppedMember extends Disposable {
  /** The locked database, or null if it is missing. */
  readonly database: DiskFile | null;
  /** The disk on which the command must make its changes to the directory. */
  readonly disk: Disk;
}

/** Returns the paths that --data-dir and --wal-dir name. */
export function pathsOf(flags: FlagSet, data = "data-dir", wal = "wal-dir"): MemberPaths {
  return memberPaths(withoutEndSlash(flags.text(data)), withoutEndSlash(flags.text(wal)));
}

/**
 * Waits for the lock of the database only if `timeoutMs` is given; 0 waits forever. Throws RepairProblem if the
 * directory is in use, ExitError at the timeout, and DiskError.
 */
export function takeStoppedMember(
  context: ToolContext,
  { databasePath, walDirectory }: ToolPaths,
  access: "read" | "write",
  timeoutMs?: number,
): StoppedMember {
  const dataDirectory = dataDirectoryOf(databasePath);
  const owner = dataDirectory === null ? undefined : createOwnerRecord(context, dataDirectory);
  const disk =
    owner && access === "write" ? guardDisk(context.disk, owner, databasePath) : context.disk;
  const onConflict = (conflict: Conflict, waitedMs: number): void => {
    if (conflict === "owner") throw new RepairProblem(otherOwnerMessage(dataDirectory!));
    if (conflict === "log" || timeoutMs === undefined) {
      const subject = conflict === "log" ? `the write-ahead log in ${walDirectory}` : databasePath;
      throw new RepairProblem(`${subject} is in use: stop the member first`);
    }
    if (timeoutMs > 0 && waitedMs >= timeoutMs) {
      const text = `failed to open database: timeout: a member is still using ${databasePath}`;
      throw new ExitError(ExitCode.badConnection, text);
    }
    if (waitedMs > 0) return;
    context.io.stderr.write(
      `waiting for etcd to close and release its lock on ${JSON.stringify(databasePath)}. ` +
        `${context.inUseAdvice ?? "Stop the member to continue."}\n`,
    );
  };
  try {
    const { database, logLock } = takeDataDirectory({
      disk,
      databasePath,
      walDirectory,
      access,
      owner,
      onConflict,
    });
    const release = (): void => {
      owner?.release();
      logLock?.close();
      database?.close();
    };
    return { database, disk, [Symbol.dispose]: release };
  } catch (error) {
    if (!(error instanceof DiskError && error.operation === "lock")) throw error;
    throw new RepairProblem(
      `cannot determine whether a member is using the data directory: ${error.message}`,
    );
  }
}

function createOwnerRecord({ clock, io }: ToolContext, dataDirectory: string): OwnerRecord {
  const onLost = (): never => {
    // Even a cleanup could remove files of the new owner.
    io.stderr.write(`Error: ${otherOwnerMessage(dataDirectory)}\n`);
    process.exit(ExitCode.error);
  };
  return new OwnerRecord({ dataDirectory, clock, createsRecord: false, onLost });
}

/** Only the real disk has other mounts and other users. */
function guardDisk(disk: Disk, owner: OwnerRecord, databasePath: string): Disk {
  if (!(disk instanceof BunDisk)) return disk;
  const observer = {
    beforeWrite: () => owner.beforeWrite(),
    beforeNameChange: () => owner.verify(),
  };
  return new BunDisk({ observer, keepsOwners: true, permissionsFrom: databasePath });
}

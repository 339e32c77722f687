import type { LogFinding } from "./types.ts";

export function describeLogDamage({ file, offset, reason }: LogFinding): string {
  return `write-ahead log is corrupt: ${file} at offset ${offset}: ${reason}`;
}

/**
 * Damage to synced data, or a log that is not complete. Opening the log throws this error and
 * changes nothing on disk, because dropping data would not repair it.
 */
export class WalDamage extends Error {
  override name = "WalDamage";
  readonly file: string;
  readonly offset: number;
  readonly reason: string;
  readonly advice: string;
  constructor(file: string, offset: number, reason: string, advice: string = REBUILD_ADVICE) {
    super(`${describeLogDamage({ file, offset, reason })}. ${advice}`);
    this.file = file;
    this.offset = offset;
    this.reason = reason;
    this.advice = advice;
  }
}

const REBUILD_ADVICE =
  "This data had been synced, so it may include acknowledged writes. Nothing was changed on " +
  "disk. Check the disk. In a cluster, replace this member with `cairn util repair`. For a " +
  "single member, keep a copy of the data directory and restore the latest snapshot.";

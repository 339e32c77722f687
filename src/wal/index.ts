export { membershipEntriesAfter } from "./entries-after.ts";
export { DEFAULT_SEGMENT_BYTES } from "./format.ts";
export { LOCK_FILE, logLockPath } from "./log-lock.ts";
export { LogReader } from "./log-reader.ts";
export { seemsWithoutMembershipChange } from "./membership-look.ts";
export { makeLogDurable, newestSnapshotMark, readEntries, type StoredEntries } from "./recovery.ts";
export { RESTART_POINT, refuseFirstRelease } from "./restart-point.ts";
export type { RaftSnapshot, SnapshotFileContent } from "./snapshot-file.ts";
export {
  newestSnapshotFile,
  purgeSnapshotFiles,
  readSnapshotFiles,
  saveSnapshotFile,
} from "./snapshot-file.ts";
export type {
  LogFinding,
  SnapshotMark,
  UnloadedEntries,
  WalBeginning,
  WalMetadata,
  WalObserver,
  WalOptions,
  WalRecovery,
} from "./types.ts";
export { EMPTY_BEGINNING, EMPTY_HARD_STATE } from "./types.ts";
export type { WalReport } from "./verify-log.ts";
export { verifyLog } from "./verify-log.ts";
export { describeLogDamage, WalDamage } from "./wal-damage.ts";
export { WriteAheadLog } from "./write-ahead-log.ts";

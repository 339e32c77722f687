export type { TokenSettings } from "./access/open-tokens.ts";
export { corruptionFields } from "./corruption/corruption-fields.ts";
export { MissedRestore } from "./corruption/corruption-guard.ts";
export { DivergenceRecords } from "./corruption/divergence-records.ts";
export { type FetchParts, fetchDatabase } from "./corruption/fetch-database.ts";
export { repairPeers } from "./corruption/repair-peers.ts";
export { rejectRepairs } from "./corruption/repair-source.ts";
export { type Mismatch, unusable } from "./install/compare-history.ts";
export { checkSpace, removeStaged, StagedFile } from "./install/staged-file.ts";
export { switchDatabase } from "./install/switch-database.ts";
export {
  type VerifiedDatabase,
  verifyDatabase,
} from "./install/verify-database.ts";
export type { ChangingLimits, SettingsReader } from "./maintenance/member-settings.ts";
export { logShare, pageCacheShare } from "./memory/memory-shares.ts";
export { AUDITED_METHODS } from "./methods/method-rules.ts";
export type { RestoreArchive, RestorePorts } from "./restore/restore-ports.ts";
export { ReceivedSnapshots } from "./snapshots/received-snapshots.ts";
export { configurationOf, storedMembersOf } from "./snapshots/snapshot-metadata.ts";
export { correctByLog } from "./start/agreed-members.ts";
export { foundingStart, joiningStart, wakingEntries } from "./start/agreed-start.ts";
export { type BootstrapOptions, type Bootstrapped, hasSegments } from "./start/bootstrap.ts";
export { continueLog } from "./start/continue-cluster.ts";
export { identityConflict, isIdentityFile } from "./start/database-identity.ts";
export type { EtcdMember, RemoteCluster } from "./start/existing-cluster.ts";
export { alreadyBootstrapped } from "./start/existing-cluster.ts";
export { type FirstStart, newClusterLog } from "./start/first-start.ts";
export { fetchedPath, installDatabase } from "./start/install-database.ts";
export { writeJoinRecord } from "./start/join-record.ts";
export {
  discardLostCommitOfCopy,
  findMissingWrites,
  type MissingWrites,
} from "./start/lost-commit.ts";
export { membersAfter } from "./start/members-after.ts";
export { keepOutFirstRelease, refuseNewerState } from "./start/older-and-newer.ts";
export { waitForDatabase } from "./start/open-database.ts";
export { recordRestoredRevision } from "./start/restored-revision.ts";
export {
  DamagedFiles,
  RemovedMember,
  StartProblem,
} from "./start/start-problem.ts";
export { type Conflict, takeDataDirectory } from "./start/take-data-directory.ts";
export { type EtcdCluster, hasEtcdFiles, takeOverEtcd, takeoverPlaces } from "./start/take-over.ts";
export { refuseUnfinishedRepair, UNFINISHED_REPAIR_FILE } from "./start/unfinished-repair.ts";
export { Member } from "./wiring/member.ts";
export type { MemberEdge } from "./wiring/member-edge.ts";
export {
  type EarlierState,
  type MemberOptions,
  requestTimeoutMs,
} from "./wiring/member-options.ts";
export type { StateFeed } from "./wiring/state-feed.ts";
export { replaySettingsOf } from "./wiring/state-feed.ts";

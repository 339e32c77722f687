export { databaseProblem } from "./check-database.ts";
export { type CommandLog, loggerOf } from "./command-log.ts";
export { copyBytes } from "./copy-bytes.ts";
export { exportMember } from "./export/export-member.ts";
export { missingWritesError } from "./missing-writes.ts";
export { type Inspection, inspect } from "./repair/inspect.ts";
export type { CreateFile, PeerStatus, RepairPeers } from "./repair/peers.ts";
export { hasPlan } from "./repair/repair-plan.ts";
export { RepairProblem } from "./repair/repair-problem.ts";
export {
  DISCARD_HISTORY_ADVICE,
  type RepairParts,
  replaceDatabase,
} from "./repair/replace-database.ts";
export { replaceMember, resumeReplacement } from "./repair/replace-member.ts";
export { reportLines } from "./repair/report.ts";
export { copySnapshot } from "./restore/copy-snapshot.ts";
export { restoreMember } from "./restore/restore-member.ts";
export { RestoreProblem } from "./restore/restore-problem.ts";
export { handleSignals, UnfinishedOutput, writeMemberCopy } from "./unfinished-output.ts";

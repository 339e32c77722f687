export { entryFromEtcd, needsLaterThan35 } from "./entry-from-etcd.ts";
export { entryToEtcd } from "./entry-to-etcd.ts";
export { dependsOnState, EquivalentCommands } from "./equivalent-commands.ts";
export { EtcdLog, isEtcdLog } from "./etcd-log.ts";
export { EtcdProblem, UnappliedLog } from "./etcd-problem.ts";
export { FIRST_LOG_FILE, logToEtcd } from "./log-to-etcd.ts";
export { agreedMembers, MemberHistory } from "./member-history.ts";
export { membersInStore, oldDataIn } from "./old-store.ts";
export { withoutRefusedChanges } from "./refused-changes.ts";
export {
  ASIDE_ENDING,
  newSnapshotFile,
  readSnapshotFile,
  snapshotFileName,
} from "./snapshot-file.ts";

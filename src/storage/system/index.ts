export { lockOutEtcd, prepareDataDirectory } from "./data-directory.ts";
export { EssentialFiles } from "./essential-files.ts";
export { LogLockWatch } from "./log-lock-watch.ts";
export { OwnerRecord } from "./owner-record.ts";
export { isRemoval, isRemoved } from "./removal.ts";
export { UnattendedFiles } from "./unattended-files.ts";

/** Flags of a member that `cairn ctl config set` can change for the whole cluster. */
export const RUNTIME_FLAGS = [
  "quota-backend-bytes",
  "compact-when-full",
  "auto-disarm",
  "max-request-bytes",
  "max-txn-ops",
  "max-learners",
  "auto-compaction-mode",
  "auto-compaction-retention",
  "warning-apply-duration",
  "log-level",
] as const;

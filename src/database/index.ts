export {
  type CommitStage,
  type Cursor,
  KEY_BYTES_MAX,
  LeafProbe,
  LONG_RUN_BYTES,
} from "../bbolt/index.ts";
export { BackendHash } from "./backend-hash.ts";
export type { BucketName } from "./buckets.ts";
export {
  BUCKET_NAMES,
  META_CONF_STATE,
  META_CONSISTENT_INDEX,
  META_FINISHED_COMPACTION,
  META_SCHEDULED_COMPACTION,
  META_STORAGE_VERSION,
  META_TERM,
  META_WRITE_TIMES,
} from "./buckets.ts";
export { bumpRevision, latestRevision } from "./bump-revision.ts";
export { CheckpointFile } from "./checkpoint-file.ts";
export { Database } from "./database.ts";
export { type Corruption, DatabaseDamage, isCorruption } from "./database-damage.ts";
export { DatabaseImage, findCorruption } from "./database-image.ts";
export type { DatabaseSnapshot } from "./database-snapshot.ts";
export type { Defragmentation } from "./defragmentation.ts";
export {
  type LastRestore,
  readEndedRestores,
  readLastRestore,
  writeEndedRestores,
  writeLastRestore,
} from "./last-restore.ts";
export { LONG_ROW_BYTES } from "./revision-buffer.ts";
export {
  isRevisionKey,
  numberOf,
  revisionKey,
  revisionKeyMain,
  revisionKeySub,
  TOMBSTONE_KEY_BYTES,
  uint64Bytes,
} from "./revision-key.ts";
export type { RevisionRows } from "./revision-rows.ts";
export type { Scrub } from "./scrub.ts";
export type { SweptRow } from "./swept-row.ts";
export { appliedIndexIn } from "./tree-buckets.ts";

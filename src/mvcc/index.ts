export type {
  CheckpointExtent,
  CheckpointProgress,
  CheckpointSink,
  CheckpointSource,
} from "./checkpoint/index.ts";
export { CheckpointWriter } from "./checkpoint/index.ts";
export type { CompactionResult } from "./compaction.ts";
export { REVISION_LIMIT, ROW_OVERHEAD_BYTES } from "./key-index/index.ts";
export type { FoundKeys } from "./key-survey.ts";
export type { KeyValueHash } from "./key-value-hash.ts";
export { KeyValueHashTask } from "./key-value-hash.ts";
export { type PrefixTotal, PrefixTotals } from "./prefix-totals.ts";
export { encodeDeleted, encodeRecord, isBareRevision, RecordReader, recordKey } from "./record.ts";
export { RecordList } from "./record-list.ts";
export { StoreLoader } from "./restore.ts";
export type { PrefixSpace, SpaceSample } from "./space-sample.ts";
export type { StoreOptions } from "./store.ts";
export { Store } from "./store.ts";
export type { StoreTransaction } from "./store-transaction.ts";
export { ALL_CHANGES, type StoreView } from "./store-view.ts";
export { CHANGE_DELETE } from "./stored-change.ts";
export type {
  ChangeBatch,
  ChangeEvent,
  ChangeSource,
  HistoryPin,
  KeyRevisions,
  RangeOptions,
  RangeResult,
  RevisionProblem,
} from "./types.ts";
export { removeVersionDeadlines, VERSION_DEADLINE_BYTES } from "./version-deadlines.ts";
export { WriteTimes } from "./write-times.ts";

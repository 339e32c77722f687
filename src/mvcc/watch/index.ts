export type { EventSelection } from "./event-selection.ts";
export type { EventPart, RevisionReader } from "./revision-reader.ts";
export { WatchHub, type WatchStatistics } from "./watch-hub.ts";
export { watchedRange } from "./watched-range.ts";
export type { Watcher, WatchId, WatchSink } from "./watcher.ts";
export type { CreateProblem, WatcherSet } from "./watcher-set.ts";

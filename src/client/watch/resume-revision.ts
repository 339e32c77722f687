/** Tracks the progress of a watch, so that it can be resumed without losing or repeating an event. */
import type { WatchResponse } from "../../api/index.ts";

/**
 * Returns the revision at which a watch must resume once `response` has been delivered. `next` is that revision before
 * the response, or 0 if the watch starts at the current revision and has not been created yet.
 */
export function resumeRevision(next: number, response: WatchResponse): number {
  // A fragment is followed by more events of the same revision.
  if (response.canceled || response.fragment) return next;
  const last = response.events.at(-1)?.kv?.mod_revision;
  if (last !== undefined) return last + 1;
  // A watch with a start revision may still have to catch up, whereas a progress notification follows all events.
  if (response.created && next !== 0) return next;
  return Math.max(next, (response.header?.revision ?? 0) + 1);
}

/**
 * Returns the cluster's revision according to a response, or 0 if it does not tell. When etcd's proxy joins a watch to
 * another one, its confirmation has no cluster ID and repeats the start revision, which may lie in the future.
 */
export function shownRevision(
  start: number | undefined,
  { created, header }: WatchResponse,
): number {
  return !header || (created && !header.cluster_id && header.revision === start)
    ? 0
    : header.revision;
}

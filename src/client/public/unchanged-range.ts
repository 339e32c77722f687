/** Finds a revision from which a list can continue after its own has been compacted. */
import type { KeyRange } from "../../base/bytes.ts";
import { KvError } from "./errors.ts";
import type { FollowUpOptions, Scope } from "./scope.ts";

/**
 * Tells whether a cluster has been restored. Each revision normally takes a log entry, so the revision does not gain on
 * the log index. A restore starts a new log, raises the revision, or both.
 */
export interface RestoreMark {
  readonly clusterId: bigint;
  readonly revisionLead: number;
}

/** The keys that a list has yet to deliver. */
export interface Remainder {
  readonly range: KeyRange;
  readonly revision: number;
  readonly count: number;
  readonly mark: RestoreMark;
}

/** Returns null if the cluster does not report its status. */
export async function readRestoreMark(
  scope: Scope,
  options: FollowUpOptions,
): Promise<RestoreMark | null> {
  try {
    const { header, raftAppliedIndex } = await scope.calls.status({}, scope.optionsOf(options));
    if (header === undefined) return null;
    return { clusterId: header.cluster_id, revisionLead: header.revision - raftAppliedIndex };
  } catch (error) {
    if (error instanceof KvError && error.code !== "CANCELED") return null;
    throw error;
  }
}

/** Returns the latest revision if the remaining keys are certainly the same in it, and otherwise null. */
export async function unchangedRevision(
  scope: Scope,
  { range, revision, count, mark }: Remainder,
  options: FollowUpOptions,
): Promise<number | null> {
  // The count includes the keys that the filter omits.
  const request = { ...range, min_mod_revision: revision + 1, limit: 1, keys_only: true };
  const newer = await scope.calls.range(request, scope.optionsOf(options));
  if (newer.kvs.length > 0 || newer.count !== count) return null;
  const current = await readRestoreMark(scope, options);
  const isRestored =
    current?.clusterId !== mark.clusterId || current.revisionLead > mark.revisionLead;
  return isRestored ? null : newer.header!.revision;
}

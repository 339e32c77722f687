/** Builds the replicated state of a member, the loop that drives Raft, and the way into the log. */

import { buildProposals } from "./build-proposals.ts";
import { buildReplication } from "./build-replication.ts";
import { buildRequests } from "./build-requests.ts";
import { buildSnapshots } from "./build-snapshots.ts";
import { buildStorage } from "./build-storage.ts";
import type { LaterParts, MemberEvents } from "./core-links.ts";
import type { MemberOptions } from "./member-options.ts";
import type { PartList } from "./part-list.ts";

/** Parts that every other part builds on. */
export type CoreParts = ReturnType<typeof buildCore>;

export function buildCore(
  options: MemberOptions,
  events: MemberEvents,
  later: LaterParts,
  parts: PartList,
) {
  const storage = buildStorage(options, events, later, parts);
  const requests = buildRequests(options, storage, later, parts);
  const base = { ...storage, ...requests, ...buildSnapshots(options, storage, later, parts) };
  const replicated = { ...base, ...buildReplication(options, events, base, later, parts) };
  return { ...replicated, ...buildProposals(options, replicated, later, parts) };
}

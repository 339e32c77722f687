/** Builds the replicated state of a member, the loop that drives Raft, and the way into the log. */

import { buildProposals } from "./build-proposals.ts";
import { buildReplication } from "./build-replication.ts";
import { buildRequests } from "./build-requests.ts";
import { buildSnapshots } from "./build-snapshots.ts";
import { buildStorage } from "./build-storage.ts";
import type { LaterParts, MemberEvents } from "./core-links.ts";
import type { MemberOptions } from "./member-options.ts";
import type { OpenedFiles } from "./member-state.ts";
import type { PartList } from "./part-list.ts";

/** Parts that every other part builds on. */
export type CoreParts = ReturnType<typeof buildCore>;

export function buildCore(
  options: MemberOptions,
  files: OpenedFiles,
  events: MemberEvents,
  later: LaterParts,
  parts: PartList,
) {
  const storage = buildStorage(options, files, events, later, parts);
  const requests = buildRequests(options, storage, later, parts);
  const base = { ...storage, ...requests, ...buildSnapshots(options, storage, later, parts) };
  const replicated = { ...base, ...buildReplication(options, events, base, later, parts) };
  const core = { ...replicated, ...buildProposals(options, replicated, later, parts) };
  const { reads, loop, proposer, secondMarks, deadlines } = core;
  const links: Omit<LaterParts, "disks"> = { reads, loop, proposer, secondMarks, deadlines };
  Object.assign(later, links);
  return core;
}

/**
 * Variables of /debug/vars: etcd's, if they have a counterpart here, and the settings that `doctor`
 * reads.
 */

import { openFilesMax, processSample } from "../../io/bun/index.ts";
import type { MemberEdge } from "../../server/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";
import { diagnosticsOf } from "./diagnostics.ts";
import { shownSettings } from "./shown-settings.ts";

/** With `check-archive` in the query, the member first checks its access to the archive. */
export async function debugVariables(
  parts: EdgeParts,
  query: URLSearchParams,
): Promise<Record<string, unknown>> {
  const { member, config, commandLine } = parts;
  if (query.has("check-archive")) await member.state.instruments.archive?.checkAccess(0);
  const { heapUsedBytes, heapTotalBytes } = processSample();
  return {
    cmdline: commandLine,
    diagnostics: diagnosticsOf(parts),
    file_descriptor_limit: openFilesMax(),
    memstats: {
      Alloc: heapUsedBytes,
      HeapAlloc: heapUsedBytes,
      HeapInuse: heapUsedBytes,
      HeapSys: heapTotalBytes,
    },
    pending_work: member.pendingWork(),
    "raft.status": raftStatus(member),
    settings: shownSettings(config),
  };
}

function raftStatus(member: MemberEdge): object {
  const status = member.state.node.raft.status();
  const progress = status.progress.map(({ member: id, match, next, state }) => [
    id.toString(16),
    { match, next, state: stateName(state) },
  ]);
  return {
    id: status.memberId.toString(16),
    term: status.term,
    vote: status.vote.toString(16),
    commit: status.commit,
    lead: status.leader.toString(16),
    raftState: stateName(status.role),
    applied: status.applied,
    progress: Object.fromEntries(progress),
    leadtransferee: status.transferTarget.toString(16),
  };
}

/** Converts "pre-candidate" to etcd's "StatePreCandidate". */
function stateName(state: string): string {
  const words = state.split("-").map((word) => word[0]!.toUpperCase() + word.slice(1));
  return `State${words.join("")}`;
}

/**
 * Variables of /debug/vars: etcd's, if they have a counterpart here, and the settings that `doctor`
 * reads.
 */

import { openFilesMax, processSample } from "../../io/bun/index.ts";
import type { MemberEdge } from "../../server/index.ts";
import type { Config } from "../settings/flag-table.ts";
import { shownSettings } from "./shown-settings.ts";

export function debugVariables(
  member: MemberEdge,
  config: Config,
  commandLine: readonly string[],
): Record<string, unknown> {
  const { heapUsedBytes, heapTotalBytes } = processSample();
  return {
    cmdline: commandLine,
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

/** Describes an outage by its consequence, and claims only what the serving member knows. */
import type { MemberStatus } from "../../../api/answers/index.ts";
import { majorityOf } from "../../../base/majority.ts";

export interface Outage {
  readonly consequence: string;
  readonly cause: string;
  readonly allowsDeletions?: boolean;
}

const RECOVER_QUORUM = "cairn util recover-quorum --data-dir DIR";

/** `name` is undefined if the member has not responded since the page was loaded. */
export function unreachableOutage(name: string | undefined): Outage {
  return {
    consequence: `This page cannot reach ${name ?? "the member"}, so nothing is updated or saved.`,
    cause:
      "The member may be down, or only the connection to it may have failed. The rest of the " +
      "cluster may still be working. The page reconnects automatically.",
  };
}

/** Returns null if the member knows of nothing that keeps it from serving reads and writes. */
export function outageOf(status: MemberStatus): Outage | null {
  const { name, voters, connectedVoters, alarms } = status;
  const connected = `${connectedVoters} of ${voters} voting members`;
  const quorum = majorityOf(voters);
  if (!status.hasLeader && voters === 0) {
    return {
      consequence: `No keys are served: ${name} has not joined its cluster yet.`,
      cause: "It waits for a quorum of the other members. Start those that are down.",
    };
  }
  const holder = status.witness?.holder ?? status.memberId;
  if (!status.hasLeader && connectedVoters < quorum && holder !== status.memberId) {
    const other = status.witness?.holderName ?? `member ${holder}`;
    return {
      consequence: `Writes are rejected: ${name} is waiting for ${other}.`,
      cause:
        "That member has continued alone and holds the witness. It may be down, or it may still be " +
        "working behind a network partition. Start it, or fix the network. If it is permanently lost, " +
        `and only then, run this on the machine of ${name}, which gives up the writes that ${other} ` +
        `has acknowledged alone: ${RECOVER_QUORUM}`,
    };
  }
  const witnessState = status.witness?.state ?? "inactive";
  if (!status.hasLeader && connectedVoters < quorum && witnessState !== "inactive") {
    // A recovery is not suggested, because the other voter may have acknowledged writes alone.
    if (witnessState === "ready" || witnessState === "held") {
      return {
        consequence: `Writes are paused: ${name} is taking over with the witness.`,
        cause: "They should resume in a few seconds. If they do not, start the other voter.",
      };
    }
    const isFailed = witnessState === "failed";
    const action = isFailed
      ? "Fix the witness, or start"
      : "If the witness's location was unmounted or moved, put it back. Otherwise, start";
    return {
      consequence: isFailed
        ? `Writes are rejected: ${name} can reach neither the other voter nor the witness.`
        : `Writes are rejected: ${name} cannot reach the other voter, and has not taken over.`,
      cause:
        `${action} the other voter. It may have ` +
        `continued alone, and forcing ${name} to continue would then lose its writes.`,
    };
  }
  if (!status.hasLeader && connectedVoters < quorum) {
    const names = status.otherMembers.map((member) => member.name).sort();
    return {
      consequence: `Writes are rejected: as seen from ${name}, the cluster has lost quorum.`,
      cause:
        `${name} can reach ${connected}, including itself, but a write needs ${quorum}. The others ` +
        "may be down, or they may still be working behind a network partition. Start those that are down" +
        `${names.length > 0 ? ` (the other members are ${names.join(", ")})` : ""}. If they are permanently ` +
        `lost, and only then, run this on the machine of a survivor: ${RECOVER_QUORUM}`,
    };
  }
  if (!status.hasLeader) {
    return {
      consequence: `Writes are rejected: ${name} has no leader.`,
      cause: `${name} can reach ${connected}. If an election is in progress, writes resume in a few seconds.`,
    };
  }
  if (status.isCutOff) {
    return {
      consequence: `Writes fail: ${name} cannot reach the leader.`,
      cause: `${name} can reach ${connected}, including itself. The rest of the cluster may still be working.`,
    };
  }
  if (status.isCatchingUp) {
    return {
      consequence: `No keys are served: ${name} is starting.`,
      cause: "It serves clients again when it has caught up with the cluster.",
    };
  }
  if (status.awaitsRestore) {
    return {
      consequence: "No keys are served: the cluster was started with --await-restore.",
      cause: "An administrator has to restore an archive or a snapshot.",
    };
  }
  if (alarms.includes("CORRUPT")) {
    return {
      consequence: "Requests are rejected: the cluster has detected data corruption.",
      cause: "The CORRUPT alarm is active until an administrator repairs the affected member.",
    };
  }
  if (alarms.includes("NOSPACE")) {
    return {
      consequence: "Writes are rejected: the cluster has exceeded its space quota.",
      cause: "Keys can still be read and deleted while the NOSPACE alarm is active.",
      allowsDeletions: true,
    };
  }
  if (status.isDiskFull) {
    return {
      consequence: `Writes may be rejected: ${name} reports a full disk.`,
      cause: "Keys can still be read and deleted.",
      allowsDeletions: true,
    };
  }
  if (status.isDiskStalled) {
    return {
      consequence: `Writes may time out: the disk of ${name} is stalled.`,
      cause: "A sync of its write-ahead log has not finished.",
    };
  }
  if (status.isMemoryFull) {
    return {
      consequence: `Writes are rejected: ${name} has reached its memory limit.`,
      cause: "Keys can still be read.",
    };
  }
  if (status.isLearner) {
    return {
      consequence: `Writes are rejected: ${name} is a learner.`,
      cause: "To edit keys, open the console of a voting member.",
    };
  }
  return null;
}

/** Returns why one of two voters could not continue without the other, or null if the member knows no reason. */
export function failoverRiskOf({ witness }: MemberStatus): string | null {
  if (witness === undefined || witness.state === "ready" || witness.state === "inactive")
    return null;
  const holder = witness.holder && (witness.holderName ?? `member ${witness.holder}`);
  return [
    holder && `Only ${holder} can continue alone, because it holds the witness.`,
    witness.state !== "held" && "The witness is not ready, so a failover would not succeed.",
  ]
    .filter(Boolean)
    .join(" ");
}

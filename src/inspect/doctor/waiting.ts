/** Explains why a running member serves no requests. */
import type { Waiting } from "../../base/causes.ts";
import type { NamedFinding } from "./finding.ts";
import { DO_NOT_STOP } from "./replication-checks.ts";
import { MAKE_ROOM } from "./room-checks.ts";

type Explain = (subject: string, detail: string) => NamedFinding;

const FINDINGS: Readonly<Record<Waiting["cause"], Explain>> = {
  "no-data": (subject, detail) => ({
    check: "members",
    severity: "fault",
    what: `${subject} has no data: ${detail}.`,
    remedy: "It opens its client URLs when it has joined a cluster.",
  }),
  "disk-full": (subject, detail) => ({
    check: "room",
    severity: "fault",
    what: `${subject} serves no requests, because its disk is full: ${detail}.`,
    remedy:
      `${MAKE_ROOM} The member then resumes by itself. ` +
      "If the disk has free space, check its inodes and quotas.",
  }),
  repair: (subject) => ({
    check: "corruption",
    severity: "fault",
    what: `${subject} serves no requests, because it is replacing its corrupt database.`,
    remedy: `${DO_NOT_STOP} Its log shows the progress. Check its disk and its memory.`,
  }),
  "no-quorum": (subject, detail) => ({
    check: "quorum",
    severity: "fault",
    what: `${subject} has started, but serves no clients until it reaches a quorum${detail && `: ${detail}`}.`,
    remedy: "Start the other members, or fix the connections to their peer URLs.",
    isSymptom: true,
  }),
  "catching-up": (subject) => ({
    check: "members",
    severity: "risk",
    what: `${subject} is starting, and serves no clients until it has caught up with the cluster.`,
    remedy: `${DO_NOT_STOP} If it does not, read the end of its log.`,
    isSymptom: true,
  }),
};

export function waitingFinding(subject: string, { cause, detail }: Waiting): NamedFinding {
  return FINDINGS[cause](subject, detail);
}

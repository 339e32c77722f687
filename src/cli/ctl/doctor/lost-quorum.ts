/** Recognizes a lost quorum without a login, which itself needs a quorum. */
import type { MemberStatus } from "../../../api/answers/index.ts";
import {
  CHECK_DISK,
  cutOffFinding,
  lostQuorumFinding,
  type NamedFinding,
  noLeaderFinding,
} from "../../../inspect/doctor/index.ts";
import { memberPage } from "../member-page.ts";
import type { Session } from "../session.ts";
import { MetricsPage } from "./metrics-page.ts";

type View = Pick<MemberStatus, "hasLeader"> & Partial<MemberStatus>;

/** Returns null if an endpoint knows a leader and may have a quorum, or if none reports its state. */
export async function quorumFinding(session: Session): Promise<NamedFinding | null> {
  const views = await Promise.all(session.endpoints.map((endpoint) => viewOf(session, endpoint)));
  const findings = views.filter((view) => view !== null).map(findingOf);
  return findings.includes(null) ? null : (findings[0] ?? null);
}

function findingOf(view: View): NamedFinding | null {
  const { hasLeader, voters, connectedVoters = 0, management } = view;
  if (view.isDiskStalled) {
    const what = `The disk of ${view.name} takes longer than an election timeout to sync its log.`;
    return { check: "disk", severity: "fault", what, remedy: CHECK_DISK };
  }
  // A voter forgets a leader that has gone silent, so one that knows a leader is no evidence of a lost quorum.
  if (hasLeader && view.isLearner === false) {
    return view.isCutOff
      ? { check: "leader", ...cutOffFinding("The member that responded") }
      : null;
  }
  if (voters !== undefined && 2 * connectedVoters <= voters) {
    return {
      check: "quorum",
      ...lostQuorumFinding(connectedVoters, voters, management),
    };
  }
  return hasLeader ? null : { check: "quorum", ...noLeaderFinding("The member that responded") };
}

async function viewOf(session: Session, endpoint: string): Promise<View | null> {
  const { status, text } = await memberPage(session, endpoint, "/status");
  if (status === 200 && text.includes('"connectedVoters"')) return JSON.parse(text) as MemberStatus;
  if (status === 0) return null;
  // etcd and older releases have no /status.
  const metrics = new MetricsPage((await memberPage(session, endpoint, "/metrics")).text);
  const hasLeader = metrics.value("etcd_server_has_leader");
  return hasLeader === null ? null : { hasLeader: hasLeader === 1 };
}

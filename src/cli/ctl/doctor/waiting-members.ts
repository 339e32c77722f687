/** Finds out what the members that serve no requests are waiting for. */
import {
  catchingUpFinding,
  type NamedFinding,
  waitingForSpaceFinding,
} from "../../../inspect/doctor/index.ts";
import { CATCHING_UP, isCatchingUp, memberPage, NO_RESPONSE } from "../member-page.ts";
import type { Session } from "../session.ts";

export const WAITING = /^this member has no data: (.+)/;
const WAITING_FOR_SPACE = /the member is waiting for disk space: [^"\n]*/;

/** Returns the reason that a member gives on its pages after it has rejected a request with `failure`, or null. */
export async function waitingReason(
  session: Session,
  endpoint: string,
  failure: string,
): Promise<string | null> {
  if (NO_RESPONSE.test(failure)) return null;
  const { text } = await memberPage(session, endpoint, "/readyz");
  const reason = (WAITING.exec(text) ?? WAITING_FOR_SPACE.exec(text))?.[0];
  return reason ?? ((await isCatchingUp(session, endpoint)) ? CATCHING_UP : null);
}

/** A member without data keeps its client URLs closed, and responds with status 503 on its peer and metrics URLs. */
export async function waitingFindings(session: Session, error: string): Promise<NamedFinding[]> {
  const findings = session.endpoints.map(async (endpoint): Promise<NamedFinding[]> => {
    const reason = await waitingReason(session, endpoint, session.failures.get(endpoint) ?? error);
    if (reason === null) return [];
    const subject = `The member at ${endpoint}`;
    if (reason === CATCHING_UP)
      return [{ check: "members", ...catchingUpFinding(subject), severity: "fault" }];
    const ofSpace = waitingForSpaceFinding(subject, reason);
    if (ofSpace !== null) return [{ check: "room", ...ofSpace }];
    const what = `${subject} has no data: ${WAITING.exec(reason)![1]}.`;
    const remedy = "It opens its client URLs when it has joined a cluster.";
    return [{ check: "members", severity: "fault", what, remedy }];
  });
  return (await Promise.all(findings)).flat();
}

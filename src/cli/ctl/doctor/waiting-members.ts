/** Finds out what the members that serve no requests are waiting for. */
import { WAITING_CAUSES, type Waiting } from "../../../base/causes.ts";
import { type NamedFinding, waitingFinding, waitingOfText } from "../../../inspect/doctor/index.ts";
import { isCatchingUp, memberPage, NO_RESPONSE } from "../member-page.ts";
import type { Session } from "../session.ts";
import { parsePage } from "./json-pages.ts";

/** A frozen process also accepts connections, and has already let one request time out. */
const STATUS_TIMEOUT_MS = 3000;

/** Returns the state that a member shows on its pages after it has rejected a request with `failure`. */
export async function waitingOf(
  session: Session,
  endpoint: string,
  failure: string,
): Promise<Waiting | undefined> {
  if (NO_RESPONSE.test(failure)) return quorumWaitOf(session, endpoint);
  const { text, waiting } = await memberPage(session, endpoint, "/readyz");
  const fields = new URLSearchParams(waiting);
  const cause = WAITING_CAUSES.find((known) => known === fields.get("cause"));
  if (cause !== undefined) return { cause, detail: fields.get("detail") ?? "" };
  if (await isCatchingUp(session, endpoint)) return { cause: "catching-up", detail: "" };
  return waitingOfText(text);
}

/** A member that has started without a quorum accepts connections, but serves only its status and metrics. */
async function quorumWaitOf(session: Session, endpoint: string): Promise<Waiting | undefined> {
  if (!session.accepted.has(endpoint) || session.reached.has(endpoint)) return undefined;
  const page = await memberPage(session, endpoint, "/status", { timeoutMs: STATUS_TIMEOUT_MS });
  const status = parsePage("/status", page);
  if (status?.hasLeader !== false) return undefined;
  const errors = (status.peerProblems ?? []).flatMap(({ error }) => error || []);
  return { cause: "no-quorum", detail: errors.join("; ") };
}

/** A member without data keeps its client URLs closed, and responds with status 503 on its peer and metrics URLs. */
export async function waitingFindings(session: Session, error: string): Promise<NamedFinding[]> {
  const findings = session.endpoints.map(async (endpoint): Promise<NamedFinding[]> => {
    const waiting = await waitingOf(session, endpoint, session.failures.get(endpoint) ?? error);
    if (waiting === undefined) return [];
    return [{ ...waitingFinding(`The member at ${endpoint}`, waiting), severity: "fault" }];
  });
  return (await Promise.all(findings)).flat();
}

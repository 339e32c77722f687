/** Tells several endpoints of one member from separate stores that have the same member ID. */
import type { MemberCopies } from "../../../inspect/doctor/index.ts";
import { memberPage } from "../member-page.ts";
import type { Session } from "../session.ts";
import { MetricsPage } from "./metrics-page.ts";

interface Process {
  readonly endpoint: string;
  readonly memberId: string;
  /** Equal for all endpoints of one process. */
  readonly startSeconds: number;
}

/** `responders` has the member ID at each endpoint. Adds a sentence to `unchecked` for each that is not compared. */
export async function findCopies(
  session: Session,
  responders: ReadonlyMap<string, bigint>,
  unchecked: string[],
): Promise<MemberCopies[]> {
  const given = [...new Set(session.endpoints)].filter((each) => responders.get(each));
  const groups = [...Map.groupBy(given, (each) => responders.get(each)).values()];
  const shared = groups.filter(({ length }) => length > 1).flat();
  const identifyAll = (): Promise<(Process | null)[]> =>
    Promise.all(shared.map((endpoint) => identify(session, endpoint)));
  const first = await identifyAll();
  for (const endpoint of shared.filter((_, at) => first[at] === null))
    unchecked.push(`The process at ${endpoint} could not be compared with others of the same ID.`);
  if (copiesAmong(first).length === 0) return [];
  // The member may have restarted between two requests.
  const second = await identifyAll();
  return copiesAmong(first.filter((each, at) => each?.startSeconds === second[at]?.startSeconds));
}

/** Both values come from one response, because a load balancer may send the next request elsewhere. */
async function identify(session: Session, endpoint: string): Promise<Process | null> {
  const metrics = new MetricsPage((await memberPage(session, endpoint, "/metrics")).text);
  const [memberId] = metrics.byLabel("etcd_server_id").keys();
  const startSeconds = metrics.value("process_start_time_seconds");
  if (memberId === undefined || startSeconds === null) return null;
  return { endpoint, memberId, startSeconds };
}

function copiesAmong(processes: readonly (Process | null)[]): MemberCopies[] {
  const known = processes.filter((each) => each !== null);
  return [...Map.groupBy(known, ({ memberId }) => memberId)].flatMap(([memberId, group]) => {
    const endpoints = [
      ...new Map(group.map((each) => [each.startSeconds, each.endpoint])).values(),
    ];
    return endpoints.length > 1 ? [{ memberId, endpoints }] : [];
  });
}

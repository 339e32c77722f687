/** Reaches the members that the user has not named, through the URLs that they advertise. */
import type { MemberListResponse, ResponseHeader } from "../../api/index.ts";
import type { Client } from "../../client/index.ts";
import { onlyWith } from "./endpoint-commands.ts";
import type { Session } from "./session.ts";

/** Replaces --command-timeout, which may be long enough for the download of a large database. */
export const BRIEF = { timeoutMs: 5000 };

export function listMembers(client: Client): Promise<MemberListResponse> {
  return client.cluster.memberList({ linearizable: false }, BRIEF);
}

/**
 * Sends a request to each member except the one that sent `list`, at the URLs that may receive the session's
 * credentials. A response of another cluster is rejected.
 */
export function callOtherMembers(
  session: Session,
  { header: own, members }: MemberListResponse,
  call: (client: Client) => Promise<ResponseHeader | undefined>,
): Promise<{ endpoint: string; revision: number }>[] {
  return members
    .filter(({ ID }) => ID !== own?.member_id)
    .flatMap(({ clientURLs }) => clientURLs)
    .filter((endpoint) => !session.client.options.withholdsCredentials?.(endpoint))
    .map(async (endpoint) => {
      const header = await onlyWith(session, endpoint, call);
      // An address such as localhost may lead to another cluster.
      if (header?.cluster_id !== own?.cluster_id) throw new Error("another cluster");
      return { endpoint, revision: header?.revision ?? 0 };
    });
}

/** Returns a function that adds the other members to the client's endpoints, even if those are down by then. */
export async function prepareFallback(session: Session): Promise<() => void> {
  const list = await listMembers(session.client).catch(() => null);
  const endpoints = new Set(session.endpoints);
  // Unlike a read, this request needs no permission.
  const call = async (client: Client) => (await listMembers(client)).header;
  return () => {
    for (const response of list === null ? [] : callOtherMembers(session, list, call)) {
      response.then(
        ({ endpoint }) => session.client.setEndpoints([...endpoints.add(endpoint)]),
        () => {},
      );
    }
  };
}

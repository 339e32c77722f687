/**
 * Finds out whether the member of a session has every acknowledged write. The last survivor of a cluster cannot confirm
 * that, and recovery tools such as kubespray save its snapshot. So only another member can prove it outdated.
 */
import { type EtcdError, GrpcCode, type ResponseHeader } from "../../api/index.ts";
import {
  type CallOptions,
  type Client,
  isTlsByDefault,
  parseEndpoint,
} from "../../client/index.ts";
import { onlyWith } from "./endpoint-commands.ts";
import type { Session } from "./session.ts";

export type Freshness =
  | { readonly kind: "current" | "unconfirmed" }
  | { readonly kind: "outdated"; readonly laterEndpoint: string };

/** Replaces --command-timeout, which may be long enough for the download of a large database. */
const BRIEF = { timeoutMs: 5000 };

/** Lets the member catch up if it can. `options` limits the wait for a connection. */
export async function checkFreshness(session: Session, options: CallOptions): Promise<Freshness> {
  const { client } = session;
  const status = await client.maintenance.status({}, options).catch((error: EtcdError) => {
    if (error.code === GrpcCode.DeadlineExceeded) throw error;
    return null;
  });
  // If the member rejects even this request, the download reports why.
  if (status === null) return { kind: "current" };
  // A learner serves neither linearizable reads nor the list of members. cairn's catches up before it sends a snapshot.
  if (status.isLearner) return { kind: status.leader === 0n ? "unconfirmed" : "current" };
  if ((await readHeader(client).catch(() => null)) !== null) return { kind: "current" };
  const other = await findQuorum(session, status.header);
  if (other === null) return { kind: "unconfirmed" };
  const own = await readHeader(client, true).catch(() => status.header);
  return (own?.revision ?? 0) < other.revision
    ? { kind: "outdated", laterEndpoint: other.endpoint }
    : { kind: "current" };
}

/** Returns the first other member that serves a linearizable read, or null. */
async function findQuorum(
  session: Session,
  own: ResponseHeader | undefined,
): Promise<{ endpoint: string; revision: number } | null> {
  const { client, endpoints } = session;
  const usesTls = (name: string): boolean => {
    const parsed = parseEndpoint(name, isTlsByDefault(client.options.tls));
    return "endpoint" in parsed && parsed.endpoint.tls;
  };
  // A password that the user sends with TLS must not reach another member without it.
  const needsTls = client.options.user !== undefined && usesTls(endpoints[0]!);
  const list = await client.cluster.memberList({ linearizable: false }, BRIEF).catch(() => null);
  const reads = (list?.members ?? [])
    .filter(({ ID }) => ID !== own?.member_id)
    .flatMap(({ clientURLs }) => clientURLs)
    .filter((endpoint) => !needsTls || usesTls(endpoint))
    .map(async (endpoint) => {
      const header = await onlyWith(session, endpoint, readHeader);
      // An address such as localhost may lead to another cluster.
      if (header?.cluster_id !== own?.cluster_id) throw new Error("another cluster");
      return { endpoint, revision: header?.revision ?? 0 };
    });
  return await Promise.any(reads).catch(() => null);
}

async function readHeader(
  client: Client,
  serializable = false,
): Promise<ResponseHeader | undefined> {
  const request = { key: Uint8Array.of(0), count_only: true, serializable };
  return (await client.kv.range(request, BRIEF)).header;
}

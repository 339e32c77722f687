/**
 * Caches the headers of calls. Equal calls get the same array, by which a connection recognises
 * headers that it has sent before.
 */
import type { Endpoint } from "../calls/endpoint.ts";
import type { CallOptions } from "../calls/options.ts";

const HEADS_MAX = 1024;

export class RequestHeads {
  readonly #heads = new Map<string, readonly string[]>();

  of(
    { tls, authority }: Endpoint,
    path: string,
    { requireLeader, awaitsLeader, token: own, isForEtcdClient }: CallOptions,
    clientToken: string | null,
  ): readonly string[] {
    const token = own ?? clientToken;
    const needsLeader = requireLeader === true || awaitsLeader === true;
    const agent = isForEtcdClient ? "cairn-proxy" : "cairn-client";
    const key = `${path} ${authority} ${tls} ${needsLeader} ${agent} ${token}`;
    const known = this.#heads.get(key);
    if (known !== undefined) return known;
    const head = [
      ...[":method", "POST", ":scheme", tls ? "https" : "http", ":path", path],
      ...[":authority", authority, "content-type", "application/grpc"],
      ...["user-agent", agent, "te", "trailers"],
      ...(needsLeader ? ["hasleader", "true"] : []),
      ...(token === null ? [] : ["token", token]),
    ];
    if (this.#heads.size >= HEADS_MAX) this.#heads.clear();
    this.#heads.set(key, head);
    return head;
  }
}

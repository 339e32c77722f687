/** Timeouts for requests to other members. None of them is shorter than its counterpart in etcd. */
import { requestTimeoutMs } from "../../server/index.ts";
import type { Config } from "../settings/flag-table.ts";

/** Timeout for a request whose response is optional, such as the first probe of a new cluster. */
export const PROBE_TIMEOUT_MS = 1000;
const MEMBER_LIST_TIMEOUT_MS = 10_000;
const CONNECT_TIMEOUT_BASE_MS = 1000;
const TLS_HANDSHAKE_TIMEOUT_MS = 10_000;

/**
 * Returns the timeout for a request whose response decides whether this member may start. etcd
 * waits ten seconds for the member list, and its request timeout for everything else.
 */
export function startupTimeoutMs(config: Config): number {
  const electionTimeoutMs = config["election-timeout"];
  return Math.max(MEMBER_LIST_TIMEOUT_MS, requestTimeoutMs({ electionTimeoutMs }));
}

/**
 * Returns the timeout for opening a Raft connection. It is the sum of etcd's timeouts for the TCP
 * connection, the TLS handshake and the first response.
 */
export function dialTimeoutMs(config: Config): number {
  const connectMs = CONNECT_TIMEOUT_BASE_MS + config["election-timeout"];
  return connectMs + TLS_HANDSHAKE_TIMEOUT_MS + config["raft-read-timeout"];
}

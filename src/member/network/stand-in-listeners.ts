/** The listeners of a process that has no member to serve. They pass `/livez`, and reject the rest. */

import { EtcdError, errNoSpace, GrpcCode } from "../../api/index.ts";
import { waitingHeaders } from "../../base/causes.ts";
import {
  type FetchHandler,
  GrpcServer,
  handledMethods,
  inflateGzip,
  type Listener,
  sizedResponse,
  type UpgradeHandler,
} from "../../http/index.ts";
import { isNoSpace } from "../../io/index.ts";
import type { StandInRequest } from "../platform.ts";
import { type Ports, type ProcessParts, portsOf } from "./ports.ts";
import { prepareTls } from "./prepare-tls.ts";

const PLAIN_TEXT = { "content-type": "text/plain; charset=utf-8" };

/** Stands in for a self-managed member without data. Its client ports stay closed, so that clients move on at once. */
export function surveyListeners(
  ports: Ports,
  entrance: { readonly activity: string },
  upgrade: UpgradeHandler,
): Listener[] {
  const fetch = withLiveness(() => {
    const headers = waitingHeaders({ cause: "no-data", detail: entrance.activity });
    return sizedResponse(`this member has no data: ${entrance.activity}\n`, 503, headers);
  });
  return [...ports.peer({ fetch, upgrade }, null), ...ports.metrics({ fetch })];
}

/** Stands in for a member that waits for disk space or a repair. */
export function standInListeners(
  { config, cause, hasPeers }: StandInRequest,
  parts: ProcessParts,
): Listener[] {
  const { clock, log, sockets } = parts;
  const prepared = prepareTls(config, clock, log);
  if ("failure" in prepared) return [];
  const isFull = isNoSpace(cause);
  const reason = isFull
    ? `the member is waiting for disk space: ${cause.message}`
    : "the member is repairing its database";
  const message = `${isFull ? errNoSpace.message : "etcdserver"}: ${reason}`;
  const code = isFull ? errNoSpace.code : GrpcCode.Unavailable;
  const waiting = waitingHeaders({
    cause: isFull ? "disk-full" : "repair",
    detail: isFull ? cause.message : "",
  });
  const gauge = isFull ? "cairn_disk_full" : "cairn_database_corrupt";
  const methods = handledMethods(({ clientStream }) => {
    // Clients open watches and lease renewals again only after Unavailable.
    const error = new EtcdError(clientStream ? GrpcCode.Unavailable : code, message);
    return (_request: never, call: { fail(error: EtcdError): void }) => call.fail(error);
  });
  const grpc = new GrpcServer({ clock, methods, inflate: inflateGzip });
  const fetch = withLiveness(({ pathname, searchParams: query }) => {
    if (pathname === "/metrics")
      return sizedResponse(`# TYPE ${gauge} gauge\n${gauge} 1\n`, 200, PLAIN_TEXT);
    if (pathname !== "/health") return json(503, { error: message, code, message }, waiting);
    // Older liveness probes use this form.
    if (query.get("serializable") === "true") return json(200, { health: "true", reason: "" });
    return json(503, { health: "false", reason: isFull ? `DISK FULL: ${reason}` : reason });
  });
  const ports = portsOf(prepared, parts);
  // Connections to the host's sockets wait there for the next member.
  const client = ports.client({ fetch, grpc }).slice(sockets.length);
  // etcd's client keeps sending a share of its writes to every member that accepts its connection.
  for (const listener of client) listener.refuseClients(hasPeers);
  return [...ports.metrics({ fetch }), ...client];
}

function withLiveness(respond: (url: URL) => Response): FetchHandler {
  return (request) => {
    const url = new URL(request.url);
    return /^\/livez\b/.test(url.pathname) ? sizedResponse("ok\n", 200, PLAIN_TEXT) : respond(url);
  };
}

function json(status: number, body: object, headers: Record<string, string> = {}): Response {
  return sizedResponse(`${JSON.stringify(body)}\n`, status, {
    ...headers,
    "content-type": "application/json",
  });
}

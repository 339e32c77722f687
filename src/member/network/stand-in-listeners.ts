/** The listeners of a process that waits for disk space or a repair. They pass `/livez`, and reject the rest. */

import { EtcdError, errNoSpace, GrpcCode } from "../../api/index.ts";
import { waitingHeaders } from "../../base/causes.ts";
import {
  type FetchHandler,
  GrpcServer,
  handledMethods,
  inflateGzip,
  Listener,
  type ListenerOptions,
  sizedResponse,
} from "../../http/index.ts";
import { BunClock } from "../../io/bun/index.ts";
import { Background, isNoSpace } from "../../io/index.ts";
import type { StandInRequest } from "../platform.ts";
import type { MemberHost } from "../running-member.ts";
import { sharedPorts } from "../settings/urls.ts";
import { prepareTls } from "./prepare-tls.ts";

const PLAIN_TEXT = { "content-type": "text/plain; charset=utf-8" };

export function standInListeners(
  { config, cause, hasPeers }: StandInRequest,
  { log, sockets = [] }: MemberHost,
  connectionsMax: number,
): Listener[] {
  const clock = new BunClock();
  const prepared = prepareTls(config, clock, log);
  if ("failure" in prepared) return [];
  const tls = prepared.certificates.client;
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
  const fetch: FetchHandler = (request) => {
    const { pathname, searchParams: query } = new URL(request.url);
    if (/^\/livez\b/.test(pathname)) return sizedResponse("ok\n", 200, PLAIN_TEXT);
    if (pathname === "/metrics")
      return sizedResponse(`# TYPE ${gauge} gauge\n${gauge} 1\n`, 200, PLAIN_TEXT);
    if (pathname !== "/health") return json(503, { error: message, code, message }, waiting);
    // Older liveness probes use this form.
    if (query.get("serializable") === "true") return json(200, { health: "true", reason: "" });
    return json(503, { health: "false", reason: isFull ? `DISK FULL: ${reason}` : reason });
  };
  const background = new Background(clock);
  const open = (url: string, extra: Partial<ListenerOptions>): Listener =>
    new Listener({
      url,
      clock,
      fetch,
      background,
      connectionsMax,
      logger: log.named("http/listener"),
      reusePort: config["socket-reuse-port"],
      ...(tls === undefined ? {} : { tls }),
      ...extra,
    });
  // The host's sockets can be used only once.
  const clientPorts = [
    ...sharedPorts(config["listen-client-urls"]).slice(sockets.length),
    ...sharedPorts(config["listen-client-http-urls"]),
  ];
  return [
    ...config["listen-metrics-urls"].map((url) => open(url, {})),
    // etcd's client keeps sending a share of its writes to every member that accepts its connection.
    ...clientPorts.map(({ url, alsoPlain }) =>
      open(url, { alsoPlain, grpc, isHttp1Only: hasPeers }),
    ),
  ];
}

function json(status: number, body: object, headers: Record<string, string> = {}): Response {
  return sizedResponse(`${JSON.stringify(body)}\n`, status, {
    ...headers,
    "content-type": "application/json",
  });
}

/** The pages that clients of etcd use. They load in a fraction of the time of cairn's own HTTP API. */
import { createApplication, gatewayPart, versionPart } from "../../http/pages/index.ts";
import type { PageParts, ProbePages } from "./probe-pages.ts";

/** Returns the probes together with /version and the JSON gateway. */
export function gatewayPages(parts: PageParts, probes: ProbePages): ProbePages {
  const {
    config,
    member,
    clock,
    messageBytesMax,
    largeTransactions,
    callCounters: counters,
  } = parts;
  const { api: services, policy, background, slowCalls, rejections } = member;
  const routes = [...probes.routes, versionPart(services.health)];
  if (config["enable-grpc-gateway"]) {
    const tracer = parts.tracing?.tracer ?? null;
    const calls = { services, clock, messageBytesMax, policy, largeTransactions };
    routes.push(gatewayPart({ ...calls, background, counters, tracer, slowCalls, rejections }));
  }
  return { routes, serve: createApplication(routes, parts.log.named("http/json")) };
}

/** Puts together what a member answers over HTTP beside gRPC. */
import type { CallCounters, FetchHandler, HealthCounters, MemberView } from "../../http/index.ts";
import {
  accessPart,
  consolePart,
  createApplication,
  debugTopPart,
  debugVarsPart,
  gatewayPart,
  healthPart,
  metricsPart,
  restPart,
  versionPart,
} from "../../http/pages/index.ts";
import { debugVariables } from "../monitoring/debug-vars.ts";
import { ArchiveReader } from "../overview/archive-reader.ts";
import type { ClusterReader } from "../overview/cluster-reader.ts";
import { readMemberStatus } from "../overview/member-status.ts";
import type { Config } from "../settings/flag-table.ts";
import { consoleOf } from "./console-of.ts";
import type { EdgeParts } from "./edge-parts.ts";

export interface PageParts extends EdgeParts {
  readonly messageBytesMax: () => number;
  readonly callCounters: CallCounters;
  readonly healthCounters: HealthCounters;
  readonly renderMetrics: (showsKeys: boolean) => Iterable<string, void>;
  readonly cluster: ClusterReader;
}

export type MemberPages = Readonly<Record<"client" | "metrics", FetchHandler>>;

/** Pages for clients, and those of --listen-metrics-urls. */
export function memberPages(parts: PageParts): MemberPages {
  const { config, member, clock, messageBytesMax, cluster } = parts;
  const { api: services } = member;
  const { background, slowCalls } = member;
  const logger = parts.log.named("http/json");
  const access = accessPart({
    corsOrigins: config.cors,
    embeddedNames: parts.embedding && new Set(namesOf(config)),
    hostWhitelist: config["host-whitelist"],
    certificateNamesCount: () => config["client-cert-auth"] && member.state.auth.isEnabled(),
  });
  const health = healthPart({
    health: services.health,
    clock,
    logger,
    requestTimeoutMs: member.requestTimeoutMs,
    counters: parts.healthCounters,
    // A sole voter can read while it still checks whether it was removed.
    isServingClients: config["self-managed"] ? parts.isServingClients : undefined,
  });
  const metrics = metricsPart((caller) => {
    const isRoot = caller !== null && member.access.refuse(caller, "root") === null;
    return parts.renderMetrics(isRoot || !member.access.isOn());
  }, background);
  const probes = [access, health, metrics];
  const pages = [
    ...probes,
    versionPart(services.health),
    debugVarsPart(() => debugVariables(member, config, parts.commandLine)),
    debugTopPart(clock, member.readTop),
  ];
  const tracer = parts.tracing?.tracer ?? null;
  const counters = parts.callCounters;
  const calls = { services, clock, messageBytesMax, policy: member.policy };
  if (config["enable-grpc-gateway"]) {
    // Before the checks for etcd's paths: it has its own.
    const ownNames = namesOf(config);
    const archive = new ArchiveReader(parts);
    const view: MemberView = {
      isSettled: () => member.state.store.isSettled(),
      whenSettled: (callback) => member.state.store.whenSettled(callback),
      bytesOfRange: (...asked) => member.state.store.survey().estimateBytes(...asked),
      prepareCounts: (...asked) => member.state.store.survey().prepareCounts(...asked),
      findKeys: (...asked) => member.state.store.survey().find(...asked),
      readableWithin: ({ context }, key, rangeEnd) =>
        member.access.readableWithin(context, key, rangeEnd),
      keysOfLease: (id) => member.state.lessor.keysOf(id),
      readStatus: (caller) => readMemberStatus(parts, caller),
      readCluster: (caller) => cluster.read(caller),
      readArchive: (caller) => archive.read(caller),
      restore: ({ context }, request) => member.restoreAs(context, request),
    };
    const consoleMode = consoleOf(config, () => member.state.auth.isEnabled());
    const isConsoleReadOnly = !consoleMode.mayWrite;
    pages.unshift(
      restPart({ ...calls, background, ownNames, member: view, isConsoleReadOnly }),
      consolePart({ ...consoleMode, ownNames }),
    );
    pages.push(gatewayPart({ ...calls, background, counters, tracer, slowCalls }));
  }
  return {
    client: createApplication(pages, logger),
    metrics: createApplication(probes, logger),
  };
}

/** Names by which users call the member. */
function namesOf(config: Config): string[] {
  const advertised = config["advertise-client-urls"].flatMap(
    (url) => URL.parse(url)?.hostname ?? [],
  );
  return [...advertised, ...config["host-whitelist"]];
}

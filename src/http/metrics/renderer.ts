/**
 * Writes /metrics in Prometheus' text format, with etcd's names and labels, so that its dashboards
 * and alerts work unchanged.
 */
import type { MemberInstruments, MetricsSource } from "../../api/index.ts";
import { type Counter, type Labelled, MetricsRegistry } from "../../base/metrics.ts";
import { addAbsentParts } from "./absent-parts.ts";
import { expiryFamily, type NamedExpiry, withoutClientNames } from "./certificates.ts";
import { addGrpcFamilies, type CallDurations, type GrpcCallCounts } from "./grpc.ts";
import { addInstrumentFamilies, addLabelled } from "./instruments.ts";
import { addMemberFamilies } from "./member.ts";
import { addPeerFamilies } from "./peers.ts";
import { withoutPrefixes } from "./prefix-quotas.ts";
import { addProbeFamilies, type ProbeCounters } from "./probes.ts";

export interface MetricsOptions {
  readonly source: MetricsSource;
  readonly instruments: MemberInstruments;
  readonly calls: GrpcCallCounts;
  /** Null without --metrics extensive. */
  readonly durations: CallDurations | null;
  readonly probes: ProbeCounters;
  /** TLS connections that were checked by an overdue revocation list. */
  readonly overdueListUses: Counter;
  readonly hasUnusableTlsFiles: () => boolean;
  readonly certificateExpiries: () => readonly NamedExpiry[];
  /** Connections that the listeners ended, by cause. */
  readonly endedConnections: Labelled<Counter>;
  /**
   * Numbers of spans that were sent to a collector, and of dropped ones; null if calls are not
   * traced.
   */
  readonly tracedSpans: { readonly sentSpans: Counter; readonly droppedSpans: Counter } | null;
}

/** Returns the function that renders the page. Labels only name keys and clients if `showsKeys` is true. */
export function createMetricsRenderer(
  options: MetricsOptions,
): (showsKeys: boolean) => Iterable<string, void> {
  const { registry, refresh } = createMemberRegistry(options);
  return (showsKeys) => {
    refresh();
    return registry.texts(
      showsKeys ? undefined : (family) => withoutClientNames(withoutPrefixes(family)),
    );
  };
}

/** Registers every metric of a member. `refresh` samples the member and its peers for the next page. */
export function createMemberRegistry(options: MetricsOptions): {
  readonly registry: MetricsRegistry;
  readonly refresh: () => void;
} {
  const registry = new MetricsRegistry();
  const refreshMember = addMemberFamilies(registry, options.source);
  const refreshPeers = addPeerFamilies(registry, options.source);
  addInstrumentFamilies(registry, options.instruments);
  addGrpcFamilies(registry, options.calls, options.durations);
  addProbeFamilies(registry, options.probes);
  addAbsentParts(registry);
  registry.add({
    name: "cairn_tls_overdue_revocation_list_uses_total",
    kind: "counter",
    help: "TLS connections checked against a certificate revocation list that is past its next update time.",
    labelNames: [],
    collect: () => [{ labels: [], value: options.overdueListUses.value }],
  });
  registry.add({
    name: "cairn_tls_reload_failed",
    kind: "gauge",
    help: "Whether a TLS file cannot be reloaded and the member keeps using its previous contents.",
    labelNames: [],
    collect: () => [{ labels: [], value: Number(options.hasUnusableTlsFiles()) }],
  });
  registry.add(expiryFamily(options.certificateExpiries));
  addLabelled(
    registry,
    ["cairn_connections_ended_total", "counter", "Connections closed or rejected by the member."],
    ["cause"],
    options.endedConnections,
  );
  if (options.tracedSpans !== null) {
    const { sentSpans, droppedSpans } = options.tracedSpans;
    registry.add({
      name: "cairn_tracing_spans_total",
      kind: "counter",
      help: "Trace spans, by whether they were sent to the collector or dropped.",
      labelNames: ["result"],
      collect: () => [
        { labels: ["sent"], value: sentSpans.value },
        { labels: ["dropped"], value: droppedSpans.value },
      ],
    });
  }
  const refresh = (): void => {
    refreshMember();
    refreshPeers();
  };
  return { registry, refresh };
}

/**
 * Combines the metrics of the member, the gRPC counters and the metrics of the process into one
 * page.
 */

import { Counter } from "../../base/metrics.ts";
import {
  CallDurations,
  createMetricsRenderer,
  EndedConnections,
  type GrpcCallCounts,
  ProbeCounters,
} from "../../http/index.ts";
import { processSample } from "../../io/bun/index.ts";
import type { PeerTransport } from "../../peer/index.ts";
import type { MemberEdge } from "../../server/index.ts";
import {
  expiriesOf,
  hasUnusableTlsFiles,
  type MemberCertificates,
} from "../network/prepare-tls.ts";
import type { Config } from "../settings/flag-table.ts";
import type { Tracing } from "../tracing/index.ts";
import { peerSamples } from "./peer-samples.ts";

export interface MemberMetrics {
  readonly probes: ProbeCounters;
  readonly overdueListUses: Counter;
  readonly ended: EndedConnections;
  /** null without --metrics extensive. */
  readonly durations: CallDurations | null;
  renderer(calls: GrpcCallCounts): (showsKeys: boolean) => Iterable<string, void>;
}

export function memberMetrics(
  member: MemberEdge,
  transport: PeerTransport,
  certificates: MemberCertificates,
  config: Config,
  tracing: Tracing | null,
): MemberMetrics {
  const probes = new ProbeCounters();
  const overdueListUses = new Counter();
  const ended = new EndedConnections();
  const durations = config.metrics === "extensive" ? new CallDurations() : null;
  return {
    probes,
    overdueListUses,
    ended,
    durations,
    renderer: (calls) =>
      createMetricsRenderer({
        source: {
          member: () => member.sample(),
          peers: () => peerSamples(transport),
          process: processSample,
        },
        instruments: member.state.instruments,
        calls,
        durations,
        probes,
        overdueListUses,
        hasUnusableTlsFiles: () => hasUnusableTlsFiles(certificates),
        certificateExpiries: () => expiriesOf(certificates),
        endedConnections: ended.counts,
        tracedSpans: tracing,
      }),
  };
}

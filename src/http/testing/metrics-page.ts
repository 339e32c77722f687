/** The metrics page over a member that the test makes up. */
import {
  MemberInstruments,
  type MemberSample,
  type MetricsSource,
  type PeerSample,
  type ProcessSample,
} from "../../api/index.ts";
import { Counter, Histogram } from "../../base/metrics.ts";
import { EndedConnections } from "../listener/ended-connections.ts";
import { CallDurations } from "../metrics/grpc.ts";
import { ProbeCounters } from "../metrics/probes.ts";
import { createMemberRegistry, createMetricsRenderer } from "../metrics/renderer.ts";

export const CODES = 17;

// Every number of a sample is its own, so that a family read from the wrong one shows.
function sampleSource(): MetricsSource & { counts: Record<string, number> } {
  const counts: Record<string, number> = {};
  const member = new Proxy(
    {
      memberId: 0xac7c97ef0ec193b0n,
      serverVersion: "3.7.1",
      clusterVersion: "3.7",
      hasLeader: true,
      isLeader: true,
      isLearner: false,
      alarms: [{ memberId: 0xabn, type: "NOSPACE" }],
      divergedIds: [],
      space: {
        liveBytes: 1,
        historyBytes: 2,
        leaseBytes: 3,
        otherBytes: 4,
        pinnedBytes: 5,
        logBytes: 6,
      },
      disks: [{ name: "database", isFull: false, freeInodes: 1000 }],
      held: [{ kind: "log", holder: "peer", bytes: 0 }],
      prefixQuotas: [
        { prefix: "/a", limitBytes: 900, usedBytes: 800, refusedTotal: 7 },
        { prefix: "/b", limitBytes: 0, usedBytes: 5, refusedTotal: 0 },
      ],
      features: [{ name: "CompactHashCheck", stage: "ALPHA", enabled: false }],
    } as Record<string, unknown>,
    {
      get(known, name: string) {
        if (name in known) return known[name];
        counts[name] ??= Object.keys(counts).length + 100;
        return counts[name];
      },
    },
  ) as unknown as MemberSample;
  const processSample: ProcessSample = {
    cpuSeconds: 1.5,
    residentBytes: 72867840,
    virtualBytes: undefined,
    virtualBytesMax: 2 ** 64,
    threads: 8,
    networkReceivedBytes: 21,
    networkSentBytes: 22,
    openFiles: 16,
    openFilesMax: 20000,
    startSeconds: 1795215391,
    runtime: "none (Bun 1)",
    heapUsedBytes: 23,
    heapTotalBytes: 24,
  };
  const peer: PeerSample = {
    memberId: 0xb0bn,
    isActive: true,
    sentBytes: 11,
    receivedBytes: 12,
    sendFailures: 13,
    receiveFailures: 14,
    disconnects: 15,
    snapshotsSent: 16,
    snapshotSendFailures: 17,
    snapshotsReceived: 18,
    snapshotReceiveFailures: 19,
    roundTripSeconds: new Histogram([1]),
  };
  peer.roundTripSeconds.observe(0.5);
  return { counts, member: () => member, peers: () => [peer], process: () => processSample };
}

/** A page over numbers that are all different. */
export function testMetrics(clientExpiries = []) {
  const source = sampleSource();
  const instruments = new MemberInstruments();
  const kinds = { unary: "unary", server: "serverStream", bidi: "bidiStream" };
  const methods = [
    { service: "etcdserverpb.KV", name: "Range", kind: kinds.unary },
    { service: "etcdserverpb.Watch", name: "Watch", kind: kinds.bidi },
    { service: "grpc.health.v1.Health", name: "Check", kind: kinds.unary },
  ];
  const calls = {
    methods,
    started: new Float64Array(3),
    handled: new Float64Array(3 * CODES),
    messagesReceived: new Float64Array(3),
    messagesSent: new Float64Array(3),
    receivedBytes: 10,
    sentBytes: 20,
  };
  const durations = new CallDurations();
  const probes = new ProbeCounters();
  const overdueListUses = new Counter();
  overdueListUses.increment(3);
  const options = {
    source,
    instruments,
    calls,
    durations,
    probes,
    overdueListUses,
    hasUnusableTlsFiles: () => false,
    certificateExpiries: () => [
      { side: "client", of: "certificate", time: 1800000000 },
      ...clientExpiries,
    ],
    endedConnections: new EndedConnections().counts,
    tracedSpans: null,
  };
  const texts = createMetricsRenderer(options);
  const tracedSpans = { sentSpans: new Counter(), droppedSpans: new Counter() };
  const families = () => createMemberRegistry({ ...options, tracedSpans }).registry.families();
  const render = (showsKeys = true): string => [...texts(showsKeys)].join("");
  return { source, instruments, calls, durations, probes, render, families };
}

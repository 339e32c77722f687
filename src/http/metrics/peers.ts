/** Metrics about other members. Each member's series appear with it. */
import type { MetricsSource, PeerSample } from "../../api/index.ts";
import type { Histogram, MetricKind, MetricsRegistry } from "../../base/metrics.ts";

type Row = readonly [
  name: string,
  kind: MetricKind,
  help: string,
  labels: "Local and Remote" | "From" | "To",
  read: (peer: PeerSample) => number | Histogram,
];

const ROWS: readonly Row[] = [
  [
    "etcd_network_active_peers",
    "gauge",
    "Whether the member is connected.",
    "Local and Remote",
    (peer) => +peer.isActive,
  ],
  [
    "etcd_network_disconnected_peers_total",
    "counter",
    "Number of times that the connection to a peer was lost.",
    "Local and Remote",
    (peer) => peer.disconnects,
  ],
  [
    "etcd_network_peer_sent_bytes_total",
    "counter",
    "Bytes sent to a member.",
    "To",
    (peer) => peer.sentBytes,
  ],
  [
    "etcd_network_peer_received_bytes_total",
    "counter",
    "Bytes received from a member.",
    "From",
    (peer) => peer.receivedBytes,
  ],
  [
    "etcd_network_peer_sent_failures_total",
    "counter",
    "Messages to a peer that were dropped, plus connections to it that failed.",
    "To",
    (peer) => peer.sendFailures,
  ],
  [
    "etcd_network_peer_received_failures_total",
    "counter",
    "Incoming peer connections that failed or carried invalid data.",
    "From",
    (peer) => peer.receiveFailures,
  ],
  [
    "etcd_network_peer_round_trip_time_seconds",
    "histogram",
    "Round-trip time to a peer.",
    "To",
    (peer) => peer.roundTripSeconds,
  ],
  [
    "etcd_network_snapshot_send_success",
    "counter",
    "Snapshots sent to a peer.",
    "To",
    (peer) => peer.snapshotsSent,
  ],
  [
    "etcd_network_snapshot_send_failures",
    "counter",
    "Failed snapshot transfers to a peer.",
    "To",
    (peer) => peer.snapshotSendFailures,
  ],
  [
    "etcd_network_snapshot_receive_success",
    "counter",
    "Snapshots received from a member.",
    "From",
    (peer) => peer.snapshotsReceived,
  ],
  [
    "etcd_network_snapshot_receive_failures",
    "counter",
    "Failed snapshot transfers from a peer.",
    "From",
    (peer) => peer.snapshotReceiveFailures,
  ],
];

/** Adds the metrics. `refresh` samples the members once for each page. */
export function addPeerFamilies(registry: MetricsRegistry, source: MetricsSource): () => void {
  const local = source.member().memberId.toString(16);
  let peers: readonly PeerSample[] = [];
  for (const [name, kind, help, labels, read] of ROWS) {
    const isPair = labels === "Local and Remote";
    registry.add({
      name,
      kind,
      help,
      labelNames: isPair ? ["Local", "Remote"] : [labels],
      collect: () =>
        peers.map((peer) => {
          const remote = peer.memberId.toString(16);
          return { labels: isPair ? [local, remote] : [remote], value: read(peer) };
        }),
    });
  }
  registry.add({
    name: "etcd_network_known_peers",
    kind: "gauge",
    help: "Known members, including this one.",
    labelNames: ["Local", "Remote"],
    collect: () =>
      [local, ...peers.map(({ memberId }) => memberId.toString(16))].map((remote) => ({
        labels: [local, remote],
        value: 1,
      })),
  });
  return () => {
    peers = source.peers();
  };
}

/**
 * Counts what happens on all connections with one other member. The metrics page shows the counters
 * as etcd's etcd_network_* metrics.
 */

import { exponentialBuckets, Histogram } from "../../base/metrics.ts";
import type { DialProblem, SegmentCounts } from "./peer-socket.ts";

export class PeerCounters {
  sentBytes = 0;
  receivedBytes = 0;
  /** Messages that were dropped, and outgoing connections that broke. */
  sendFailures = 0;
  /** Incoming connections that broke or brought malformed bytes. */
  receiveFailures = 0;
  /** Number of times that the connection to the member was lost. */
  disconnects = 0;
  snapshotsSent = 0;
  snapshotSendFailures = 0;
  snapshotsReceived = 0;
  snapshotReceiveFailures = 0;
  readonly roundTripSeconds = new Histogram(exponentialBuckets(0.0001, 2, 16));
}

/** The state of one member at this moment. */
export interface PeerStatistics {
  readonly member: bigint;
  readonly isActive: boolean;
  /** See `PeerLink`. */
  readonly dialError: DialProblem | null;
  readonly pendingDial: DialProblem | null;
  readonly advertisedUrls: readonly string[];
  /** See `DialProbe`. */
  readonly probeError: DialProblem | null;
  /** Whether the member is only connected because it has called back. `probeError` then says why. */
  readonly isReversed: boolean;
  readonly callBackRefusal: string | null;
  readonly activeSinceMs: number;
  readonly roundTripMs: number;
  /** The recent median of each lane, and the minimum since the member connected. Each is NaN while it is unknown. */
  readonly roundTrips: {
    readonly urgentMs: number;
    readonly bulkMs: number;
    readonly minimumMs: number;
  };
  /** How often the established connections broke in the last minute, and the latest reason. */
  readonly recentFailures: { readonly count: number; readonly reason: string };
  readonly recentSegments: SegmentCounts | null;
  readonly queuedMessages: number;
  readonly queuedBytes: number;
  readonly counters: Readonly<PeerCounters>;
}

/**
 * The watches of the API servers: each one watches leases and pods without previous values, on one
 * connection per resource. Events are timed and counted without copying or decoding their values.
 */
import { encodeWatchRequest } from "../../../api/index.ts";
import { utf8Text } from "../../../base/bytes.ts";
import type { CallListener, Connect, LoadConnections } from "../load/connection-set.ts";
import { envelope } from "../load/request-source.ts";
import { LatencyRecorder } from "../report/latency-recorder.ts";
import { FieldScanner, type FieldVisitor, NESTED } from "../wire/field-scanner.ts";
import { parsePodNumber, resourceRange } from "./keys.ts";
import { API_SERVERS, Resource } from "./model.ts";
import type { Population } from "./population.ts";
import type { PodWatches } from "./revision-reads.ts";
import { type Delivery, LATENCY_LIMIT_MS } from "./run-result.ts";
import { parseScheduledMs, STAMP_BYTES } from "./values.ts";
import { RevisionTally } from "./write-source.ts";

const WatchField = {
  response: 0,
  header: 1,
  revision: 1_03,
  created: 3,
  canceled: 4,
  compactRevision: 5,
  cancelReason: 6,
  event: 11,
  type: 11_01,
  kv: 11_02,
  key: 11_02_01,
  modRevision: 11_02_03,
  value: 11_02_05,
} as const;
const TEXT_BYTES = 128;
const PROGRESS_REQUEST = envelope((writer) => encodeWatchRequest(writer, { progress_request: {} }));

export class Watchers implements CallListener, PodWatches {
  readonly latencies = new LatencyRecorder();
  /** Number of events that reached the latency limit. */
  slowCount = 0;
  /** The first error that ended a watch. An API server would have to list everything again. */
  error: string | null = null;
  /** Called after an API server has received a part of its watch on pods. */
  onPodResponse: ((server: number) => void) | null = null;
  readonly #connections: LoadConnections;
  readonly #streams: WatchStream[];

  constructor(connect: Connect, population: Population) {
    this.#streams = [Resource.leases, Resource.pods].flatMap((resource) =>
      Array.from(
        { length: API_SERVERS },
        () => new WatchStream(this, resource, population[resource].deletionsMs),
      ),
    );
    this.#connections = connect(this.#streams.length, "/etcdserverpb.Watch/Watch", this);
  }

  get areCreated(): boolean {
    return this.#streams.every((stream) => stream.isCreated);
  }

  /** Requests the events after `revision`. */
  async open(revision: number): Promise<void> {
    await this.#connections.open();
    for (const [slot, stream] of this.#streams.entries()) {
      stream.revision = revision;
      const create_request = {
        ...resourceRange(stream.resource),
        start_revision: revision + 1,
        progress_notify: true,
      };
      const request = envelope((writer) => encodeWatchRequest(writer, { create_request }));
      const connection = this.#connections.of(slot);
      if (connection === null) throw new Error("a watch connection was lost");
      connection.start(slot, request, false);
      connection.flush();
    }
  }

  close(): void {
    this.#connections.close();
  }

  podRevision(server: number): number {
    return this.#streams[API_SERVERS + server]!.revision;
  }

  requestPodProgress(server: number): boolean {
    const connection = this.#connections.of(API_SERVERS + server);
    if (!connection?.send(API_SERVERS + server, PROGRESS_REQUEST)) return false;
    connection.flush();
    return true;
  }

  /** Returns true if every watcher has received the latest write to its resource. */
  haveReached(written: readonly RevisionTally[]): boolean {
    return this.#streams.every(({ received, resource }) => {
      return received.latest >= written[resource]!.latest;
    });
  }

  /**
   * Compares the events with the successful writes. A write that failed may still have been applied,
   * so additional events are only unexpected if `allSucceeded` is true.
   */
  verify(written: readonly RevisionTally[], allSucceeded: boolean): Delivery {
    let lost = 0;
    let undelivered = 0;
    let unexpected = 0;
    for (const { received, resource, disorderedCount } of this.#streams) {
      const expected = written[resource]!;
      const missing = expected.count - received.count;
      unexpected += disorderedCount;
      if (received.latest < expected.latest) undelivered += Math.max(missing, 1);
      else if (missing > 0) lost += missing;
      else if (allSucceeded && received.checksum !== expected.checksum) {
        unexpected += Math.max(-missing, 1);
      }
    }
    return { lost, undelivered, unexpected };
  }

  record(latencyMs: number): void {
    this.latencies.record(latencyMs);
    if (latencyMs >= LATENCY_LIMIT_MS) this.slowCount++;
  }

  fail(error: string): void {
    this.error ??= error;
  }

  onBytes(slot: number, bytes: Buffer, from: number, to: number, atMs: number): void {
    const stream = this.#streams[slot]!;
    stream.receivedMs = atMs;
    if (!stream.scanner.push(bytes, from, to)) this.fail("a watch response is malformed");
    if (stream.resource === Resource.pods) this.onPodResponse?.(slot - API_SERVERS);
  }

  onAnswer(_slot: number, code: number, message: string): void {
    this.fail(`a watch stream ended: ${message === "" ? `gRPC code ${code}` : message}`);
  }

  onLost(_index: number, _slots: readonly number[], reason: string): void {
    this.fail(`a watch connection was lost: ${reason}`);
  }

  onBatch(): void {}

  onRestored(): void {}
}

class WatchStream implements FieldVisitor {
  readonly scanner: FieldScanner = new FieldScanner(this);
  readonly resource: Resource;
  readonly received = new RevisionTally();
  receivedMs = 0;
  isCreated = false;
  /** Number of events that did not follow the latest event or progress notification. */
  disorderedCount = 0;
  /** Revision of the latest event or progress notification. */
  revision = 0;
  readonly #owner: Watchers;
  readonly #deletionsMs: Float64Array;
  #isCanceled = false;
  #cancelReason = "no reason given";
  /** Revision in the header of the response that is being read, or 0 once that is no progress notification. */
  #progressRevision = 0;
  // The fields of the event that is being read.
  #isDeletion = false;
  #modRevision = 0;
  #scheduledMs = -1;

  constructor(owner: Watchers, resource: Resource, deletionsMs: Float64Array) {
    this.#owner = owner;
    this.resource = resource;
    this.#deletionsMs = deletionsMs;
  }

  select(path: number): number {
    switch (path) {
      case WatchField.header:
      case WatchField.event:
      case WatchField.kv:
        return NESTED;
      case WatchField.key:
        return this.#isDeletion ? TEXT_BYTES : 0;
      case WatchField.value:
        return STAMP_BYTES;
      case WatchField.cancelReason:
        return TEXT_BYTES;
      default:
        return 0;
    }
  }

  onNumber(path: number, value: number): void {
    if (path === WatchField.modRevision) this.#modRevision = value;
    else if (path === WatchField.revision) this.#progressRevision = value;
    else if (value === 0) return;
    else if (path === WatchField.type) this.#isDeletion = true;
    else if (path === WatchField.created) {
      this.isCreated = true;
      this.#progressRevision = 0;
    } else if (path === WatchField.canceled) this.#isCanceled = true;
    else if (path === WatchField.compactRevision) {
      this.#isCanceled = true;
      this.#cancelReason = "the next revision that the watch needed was compacted";
    }
  }

  onBytes(path: number, bytes: Uint8Array, length: number): void {
    if (path === WatchField.value) this.#scheduledMs = parseScheduledMs(bytes);
    else if (path === WatchField.cancelReason) {
      this.#cancelReason = utf8Text(bytes.subarray(0, length));
    } else this.#scheduledMs = this.#deletionsMs[parsePodNumber(bytes)] ?? -1;
  }

  onEnd(path: number): void {
    if (path === WatchField.event) this.#endEvent();
    else if (path === WatchField.response && this.#isCanceled) {
      this.#owner.fail(`a watch was canceled: ${this.#cancelReason}`);
    } else if (path === WatchField.response) {
      this.revision = Math.max(this.revision, this.#progressRevision);
    }
  }

  #endEvent(): void {
    if (this.#modRevision <= this.revision) {
      this.disorderedCount++;
    } else if (this.#scheduledMs < 0) {
      this.#owner.fail("a watch received an event that this benchmark did not cause");
    } else {
      this.revision = this.#modRevision;
      this.received.add(this.#modRevision);
      this.#owner.record(this.receivedMs - this.#scheduledMs);
    }
    this.#progressRevision = 0;
    this.#isDeletion = false;
    this.#modRevision = 0;
    this.#scheduledMs = -1;
  }
}

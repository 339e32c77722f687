/**
 * Consistent reads of pods, as kube-apiserver serves them from its watch cache. It reads the store's
 * revision with a Range request for a key that does not exist, and waits until its watch has reached
 * that revision. While reads wait, it requests the watch's progress, at most once in 100 ms.
 *
 * The client in slot s belongs to API server s % API_SERVERS.
 */
import { encodeRangeRequest } from "../../../api/index.ts";
import type { Clock } from "../../../io/index.ts";
import { envelope, type RequestSource } from "../load/request-source.ts";
import { LatencyRecorder } from "../report/latency-recorder.ts";
import { FieldScanner, type FieldVisitor, NESTED } from "../wire/field-scanner.ts";
import { resourceRange } from "./keys.ts";
import { API_SERVERS, Resource } from "./model.ts";

export interface PodWatches {
  /** Returns the revision up to which an API server's watch has delivered all events. */
  podRevision(server: number): number;
  /** Returns false if the request could not be sent. */
  requestPodProgress(server: number): boolean;
}

interface WaitingRead {
  readonly revision: number;
  readonly scheduledMs: number;
}

const PROGRESS_INTERVAL_MS = 100;
/** Maximum number of reads that wait for one watch. */
export const WAITING_READS_MAX = 10_000;
const RangeField = { header: 1, revision: 1_03 } as const;

class PendingRead implements FieldVisitor {
  readonly scanner: FieldScanner = new FieldScanner(this);
  scheduledMs = 0;
  revision = 0;

  select(path: number): number {
    return path === RangeField.header ? NESTED : 0;
  }

  onNumber(path: number, value: number): void {
    if (path === RangeField.revision) this.revision = value;
  }
}

export class RevisionReads implements RequestSource {
  readonly path = "/etcdserverpb.KV/Range";
  /** Times from the schedule until the watch had reached the revision. */
  readonly latencies = new LatencyRecorder();
  progressRequests = 0;
  readonly #watches: PodWatches;
  readonly #clock: Clock;
  readonly #request = envelope((writer) =>
    encodeRangeRequest(writer, { key: resourceRange(Resource.pods).key, limit: 1 }),
  );
  readonly #pending: PendingRead[] = [];
  readonly #servers = Array.from({ length: API_SERVERS }, () => ({
    waiting: [] as WaitingRead[],
    requestedMs: Number.NEGATIVE_INFINITY,
  }));

  constructor(watches: PodWatches, clock: Clock) {
    this.#watches = watches;
    this.#clock = clock;
  }

  get waitingCount(): number {
    return this.#servers.reduce((sum, { waiting }) => sum + waiting.length, 0);
  }

  next(_index: number, startMs: number, slot: number): Uint8Array {
    this.#pending[slot] = new PendingRead();
    this.#pending[slot].scheduledMs = startMs;
    return this.#request;
  }

  onBytes(slot: number, bytes: Buffer, from: number, to: number): void {
    this.#pending[slot]!.scanner.push(bytes, from, to);
  }

  onResponse(slot: number, isOk: boolean): string | null {
    if (!isOk) return null;
    const { scanner, revision, scheduledMs } = this.#pending[slot]!;
    if (!scanner.isComplete || revision === 0) return "the response to a read is malformed";
    const server = slot % API_SERVERS;
    const { waiting } = this.#servers[server]!;
    if (waiting.length >= WAITING_READS_MAX) return "too many reads are waiting for a watch";
    waiting.push({ revision, scheduledMs });
    this.update(server);
    return null;
  }

  /** Ends the reads whose revision the watch has reached, and requests progress for the others if that is due. */
  update(server: number): void {
    const state = this.#servers[server]!;
    if (state.waiting.length === 0) return;
    const nowMs = this.#clock.monotonicMs();
    const reached = this.#watches.podRevision(server);
    // The responses of one member arrive in the order of their revisions.
    while (state.waiting.length > 0 && state.waiting[0]!.revision <= reached) {
      this.latencies.record(nowMs - state.waiting.shift()!.scheduledMs);
    }
    if (state.waiting.length === 0 || nowMs < state.requestedMs + PROGRESS_INTERVAL_MS) return;
    state.requestedMs = nowMs;
    if (this.#watches.requestPodProgress(server)) this.progressRequests++;
  }

  updateAll(): void {
    for (let server = 0; server < API_SERVERS; server++) this.update(server);
  }
}

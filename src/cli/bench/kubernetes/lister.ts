/**
 * Lists ranges of keys, as kube-apiserver does for a paginated request:
 * the first page is linearizable, and the others continue after its last key at its revision.
 *
 * Lists start on a fixed schedule. If all clients are busy, a list starts late, and its latency
 * still counts from the scheduled time.
 */
import { encodeRangeRequest, type RangeRequestInit } from "../../../api/index.ts";
import { type Clock, pause } from "../../../io/index.ts";
import type { CallListener, Connect, LoadConnections } from "../load/connection-set.ts";
import type { ErrorCounts } from "../load/error-counts.ts";
import { envelope } from "../load/request-source.ts";
import { LatencyRecorder } from "../report/latency-recorder.ts";
import { FieldScanner, type FieldVisitor, NESTED } from "../wire/field-scanner.ts";
import { API_SERVERS } from "./model.ts";

export type ListMethod = "Range" | "RangeStream";

export interface ListPlan {
  readonly method: ListMethod;
  /** Returns the request for the first page of a list. */
  requestOf(index: number): RangeRequestInit;
  readonly total: number;
  readonly ratePerSecond: number;
  /** Lists that have not started after this time are reported as errors. */
  readonly deadlineMs: number;
  readonly pageTimeoutMs?: number;
}

const CLIENTS = 4 * API_SERVERS;
const PAGE_TIMEOUT_MS = 30_000;
const KEY_BYTES_MAX = 128;
/** Paths of the fields of a range response. Each message of a stream has a part of that response in its field 1. */
const FIELDS = {
  Range: { response: 0, header: 1, revision: 1_03, kv: 2, key: 2_01, more: 3, count: 4 },
  RangeStream: {
    response: 1,
    header: 1_01,
    revision: 1_01_03,
    kv: 1_02,
    key: 1_02_01,
    more: 1_03,
    count: 1_04,
  },
};

/** The fields of a range response. */
class Page implements FieldVisitor {
  readonly scanner: FieldScanner = new FieldScanner(this);
  readonly ended = Promise.withResolvers<string | null>();
  revision = 0;
  hasMore = false;
  /** Number of keys in the whole range, and in this page. */
  rangeCount = 0;
  keyCount = 0;
  readonly #lastKey = new Uint8Array(KEY_BYTES_MAX + 1);
  #lastKeyLength = 0;
  readonly #fields: (typeof FIELDS)[ListMethod];

  constructor(method: ListMethod) {
    this.#fields = FIELDS[method];
  }

  /** The smallest key after this page. */
  get nextKey(): Uint8Array {
    return this.#lastKey.fill(0, this.#lastKeyLength).subarray(0, this.#lastKeyLength + 1);
  }

  select(path: number): number {
    const { response, header, kv, key } = this.#fields;
    if (path === response || path === header || path === kv) return NESTED;
    return path === key ? KEY_BYTES_MAX : 0;
  }

  onNumber(path: number, value: number): void {
    if (path === this.#fields.revision) this.revision = value;
    else if (path === this.#fields.more) this.hasMore = value !== 0;
    else if (path === this.#fields.count) this.rangeCount = value;
  }

  onBytes(_path: number, bytes: Uint8Array, length: number): void {
    this.keyCount++;
    this.#lastKey.set(bytes);
    this.#lastKeyLength = length;
  }
}

export class Lister implements CallListener {
  readonly latencies = new LatencyRecorder();
  pageCount = 0;
  readonly #plan: ListPlan;
  readonly #clock: Clock;
  readonly #errors: ErrorCounts;
  readonly #connections: LoadConnections;
  readonly #pages: Page[] = [];
  /** For each client with a list in progress, a revision that is not later than the list's. */
  readonly #neededRevisions = new Map<number, number>();
  #knownRevision = 0;
  #started = 0;

  constructor(connect: Connect, plan: ListPlan, clock: Clock, errors: ErrorCounts) {
    this.#plan = plan;
    this.#clock = clock;
    this.#errors = errors;
    this.#connections = connect(API_SERVERS, `/etcdserverpb.KV/${plan.method}`, this);
  }

  open(): Promise<void> {
    return this.#connections.open();
  }

  close(): void {
    this.#connections.close();
  }

  /**
   * Returns the latest revision that can be compacted without breaking a list in progress. Lists that
   * start from now on are known to read at `currentRevision` or later.
   */
  advanceRevision(currentRevision: number): number {
    const compactable = Math.min(this.#knownRevision, ...this.#neededRevisions.values());
    this.#knownRevision = currentRevision;
    return compactable;
  }

  async run(revision: number, signal: AbortSignal): Promise<void> {
    this.#knownRevision = revision;
    const beganMs = this.#clock.monotonicMs();
    await Promise.all(
      Array.from({ length: CLIENTS }, (_, slot) => this.#runClient(slot, beganMs, signal)),
    );
  }

  onBytes(slot: number, bytes: Buffer, from: number, to: number): void {
    this.#pages[slot]!.scanner.push(bytes, from, to);
  }

  onAnswer(slot: number, code: number, message: string): void {
    this.#pages[slot]!.ended.resolve(code === 0 ? null : message || `gRPC code ${code}`);
  }

  onLost(_index: number, slots: readonly number[], reason: string): void {
    for (const slot of slots) this.#pages[slot]!.ended.resolve(`connection lost: ${reason}`);
  }

  onBatch(): void {}

  onRestored(): void {}

  async #runClient(slot: number, beganMs: number, signal: AbortSignal): Promise<void> {
    const { requestOf, total, ratePerSecond, deadlineMs } = this.#plan;
    const clock = this.#clock;
    while (this.#started < total) {
      const index = this.#started++;
      const scheduledMs = beganMs + (index * 1000) / ratePerSecond;
      await pause(clock, Math.max(0, Math.ceil(scheduledMs - clock.monotonicMs())), signal);
      if (signal.aborted) return;
      this.#neededRevisions.set(slot, this.#knownRevision);
      const error =
        clock.monotonicMs() > beganMs + deadlineMs
          ? "never sent, because earlier list requests were too slow"
          : await this.#list(slot, requestOf(index));
      this.#neededRevisions.delete(slot);
      if (error === null) this.latencies.record(clock.monotonicMs() - scheduledMs);
      else this.#errors.add(`list: ${error}`);
    }
  }

  /** Reads all pages of a list. Returns an error or null. */
  async #list(slot: number, firstRequest: RangeRequestInit): Promise<string | null> {
    let request = firstRequest;
    let first: Page | null = null;
    let keyCount = 0;
    while (first === null || keyCount < first.rangeCount) {
      const page = new Page(this.#plan.method);
      const error = await this.#read(slot, request, page);
      if (error !== null) return error;
      this.pageCount++;
      first ??= page;
      keyCount += page.keyCount;
      if (!page.hasMore || page.keyCount === 0) break;
      request = { ...request, key: page.nextKey, revision: first.revision };
    }
    return keyCount === first.rangeCount
      ? null
      : "the number of listed keys differs from the count that the store reported";
  }

  async #read(slot: number, request: RangeRequestInit, page: Page): Promise<string | null> {
    const connection = this.#connections.of(slot);
    if (connection === null) return "no connection";
    this.#pages[slot] = page;
    const message = envelope((writer) => encodeRangeRequest(writer, request));
    connection.start(slot, message);
    connection.flush();
    const { pageTimeoutMs = PAGE_TIMEOUT_MS } = this.#plan;
    const timer = this.#clock.setTimer(pageTimeoutMs, () => {
      this.#connections.abandon(slot % API_SERVERS, `no response in ${pageTimeoutMs / 1000} s`);
    });
    const error = await page.ended.promise;
    timer.cancel();
    return error ?? (page.scanner.isComplete ? null : "the response is malformed");
  }
}

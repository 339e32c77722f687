/**
 * Watches of one client on one stream. If the client reads too slowly, its watches leave those of
 * the cluster, and begin again at the client's revision once it has read the rest.
 */
import {
  EncodedMessage,
  EtcdError,
  type Event,
  encoded,
  encodeWatchResponse,
  GrpcCode,
  type RequestStream,
  type StreamCall,
  type WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
  type WatchResponseInit,
} from "../../../api/index.ts";
import { budget, type Steps } from "../../../base/budget.ts";
import { resumeRevision, tokenErrorOf } from "../../../client/index.ts";
import type { WatchReceiver } from "./broadcast.ts";
import type { Namespace } from "./namespace.ts";
import { UPSTREAM_UNITS, type WatchHub } from "./watch-hub.ts";

const QUEUED_BYTES_MAX = 16 << 20;
const WATCHERS_MAX = 100_000;
/** Id in refusals, by which clients know that there is no watch. */
const NO_WATCH_ID = -1;
/** A watch reads an empty key as this one, the smallest. */
const SMALLEST_KEY = new Uint8Array([0]);
const DUPLICATE = "mvcc: duplicate watch ID provided on the WatchStream";
const TOO_MANY = "etcdserver: too many requests";
const errTokenExpired = new EtcdError(
  GrpcCode.Unavailable,
  "the token of the watch stream has expired",
);

type WatchId = WatchResponse["watch_id"];

export type ProxiedResponse = WatchResponseInit | EncodedMessage<WatchResponseInit>;

/** Encoded events of each response, which all clients that receive it share. */
const encodedEvents = new WeakMap<readonly Event[], Uint8Array>();

export class WatchStream {
  readonly #hub: WatchHub;
  readonly #space: Namespace;
  readonly #call: StreamCall<ProxiedResponse>;
  readonly #watchers = new Map<WatchId, ProxyWatcher>();
  /** Whose progress is still to come, before the client hears of it; null when nobody asked. */
  #awaited: Set<ProxyWatcher> | null = null;
  #progress: WatchResponse | null = null;
  #nextId = 0;
  /** The newest that the cluster sent; clients expect one in each answer. */
  #header: WatchResponseInit["header"] = {};
  /** Watchers that have no watch at the cluster, because the client did not read. */
  readonly #detached = new Set<ProxyWatcher>();
  #isHeld = false;
  #isAttaching = false;
  #isClosed = false;
  readonly #onClosed: () => void;

  constructor(
    hub: WatchHub,
    space: Namespace,
    requests: RequestStream<WatchRequest>,
    call: StreamCall<ProxiedResponse>,
    onClosed: () => void,
  ) {
    this.#hub = hub;
    this.#space = space;
    this.#call = call;
    this.#onClosed = onClosed;
    call.onDrain(() => this.#release());
    call.onAbort(() => this.#close());
    // A client that closes its half of the stream keeps its watches.
    requests.onEnd(() => {});
    requests.onMessage((request) => this.#take(request));
  }

  #close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#hub.background.run(this.#removeAll(), this.#onClosed);
  }

  *#removeAll(): Steps<void> {
    for (const watcher of this.#watchers.values()) {
      this.#hub.remove(watcher);
      budget.spend(UPSTREAM_UNITS);
      if (budget.isSpent()) yield;
    }
  }

  /**
   * Returns whether the client can take a response. If not, the watcher leaves the cluster's watch
   * until the client has read the rest.
   */
  admits(watcher: ProxyWatcher): boolean {
    if (!this.#isHeld) return true;
    this.#hub.remove(watcher);
    this.#detached.add(watcher);
    budget.spend(UPSTREAM_UNITS);
    return false;
  }

  send(watcher: ProxyWatcher, response: WatchResponse): void {
    if (this.#isClosed) return;
    this.#header = response.header ?? this.#header;
    const watch_id = response.created && response.canceled ? NO_WATCH_ID : watcher.id;
    const head = { ...response, watch_id, events: [] };
    this.#call.send(response.events.length === 0 ? head : this.#withEvents(head, response.events));
    if (response.canceled) this.#drop(watcher);
    if (this.#call.queuedBytes > QUEUED_BYTES_MAX) this.#isHeld = true;
  }

  #withEvents(head: WatchResponseInit, events: Event[]): ProxiedResponse {
    const ownEvents = (): Event[] =>
      this.#space.isEmpty ? events : events.map((event) => this.#space.event(event));
    let bytes = encodedEvents.get(events);
    if (bytes === undefined) {
      bytes = encoded(encodeWatchResponse, { events: ownEvents() });
      encodedEvents.set(events, bytes);
      budget.spend(events.length);
    }
    const plain = (): WatchResponseInit => ({ ...head, events: ownEvents() });
    return new EncodedMessage([encoded(encodeWatchResponse, head), bytes], plain);
  }

  noteProgress(watcher: ProxyWatcher, response: WatchResponse): void {
    if (this.#awaited?.delete(watcher) !== true) return;
    const revision = response.header?.revision ?? 0;
    const least = this.#progress?.header?.revision ?? Number.POSITIVE_INFINITY;
    if (revision < least) this.#progress = response;
    this.#answerProgress();
  }

  fail(error: EtcdError): void {
    if (this.#isClosed) return;
    this.#call.fail(error);
    this.#close();
  }

  #take(request: WatchRequest): void {
    const { create_request, cancel_request, progress_request } = request;
    if (create_request !== undefined) this.#create(create_request);
    else if (cancel_request !== undefined) this.#cancel(cancel_request.watch_id);
    else if (progress_request !== undefined && this.#watchers.size > 0) {
      this.#awaited = new Set(this.#watchers.values());
      budget.spend(this.#watchers.size / 8);
      this.#progress = null;
      this.#hub.requestProgress();
    }
  }

  #create(request: WatchCreateRequest): void {
    const isTaken = request.watch_id !== 0 && this.#watchers.has(request.watch_id);
    if (isTaken || this.#watchers.size >= WATCHERS_MAX) {
      const cancel_reason = isTaken ? DUPLICATE : TOO_MANY;
      const refusal = { watch_id: NO_WATCH_ID, created: true, canceled: true, cancel_reason };
      this.#call.send({ header: this.#header, ...refusal });
      return;
    }
    while (this.#watchers.has(this.#nextId)) this.#nextId++;
    const id = request.watch_id === 0 ? this.#nextId++ : request.watch_id;
    const key = request.key.length === 0 ? SMALLEST_KEY : request.key;
    const watcher = new ProxyWatcher(this, id, this.#space.range({ ...request, key }));
    this.#watchers.set(id, watcher);
    budget.spend(UPSTREAM_UNITS);
    if (this.#isHeld) this.#detached.add(watcher);
    else this.#hub.add(watcher.request(), watcher);
  }

  #cancel(id: WatchId): void {
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    this.#hub.remove(watcher);
    this.#drop(watcher);
    const header = this.#header;
    // Each create has its answer, also where the client was faster than the cluster.
    if (!watcher.isCreated) this.#call.send({ header, watch_id: id, created: true });
    this.#call.send({ header, watch_id: id, canceled: true });
  }

  #drop(watcher: ProxyWatcher): void {
    this.#watchers.delete(watcher.id);
    this.#detached.delete(watcher);
    if (this.#awaited?.delete(watcher) === true) this.#answerProgress();
  }

  #answerProgress(): void {
    if (this.#awaited === null || this.#awaited.size > 0) return;
    this.#awaited = null;
    if (this.#progress === null) return;
    this.#call.send({ header: this.#progress.header, watch_id: NO_WATCH_ID });
    this.#progress = null;
  }

  #release(): void {
    this.#isHeld = false;
    if (this.#isAttaching || this.#detached.size === 0) return;
    this.#isAttaching = true;
    this.#hub.background.run(this.#attach(), () => {
      this.#isAttaching = false;
    });
  }

  *#attach(): Steps<void> {
    for (const watcher of this.#detached) {
      if (this.#isHeld || this.#isClosed) return;
      this.#detached.delete(watcher);
      this.#hub.add(watcher.request(), watcher);
      budget.spend(UPSTREAM_UNITS);
      if (budget.isSpent()) yield;
    }
  }
}

class ProxyWatcher implements WatchReceiver {
  readonly id: WatchId;
  isCreated = false;
  readonly #stream: WatchStream;
  readonly #request: WatchCreateRequest;
  /** The first revision that the client was not told of; 0 until it is known. */
  #next: number;

  constructor(stream: WatchStream, id: WatchId, request: WatchCreateRequest) {
    this.#stream = stream;
    this.id = id;
    this.#request = request;
    this.#next = request.start_revision;
  }

  /** Returns the request to the cluster that begins or continues the watch. */
  request(): WatchCreateRequest {
    return { ...this.#request, start_revision: this.#next };
  }

  onResponse(response: WatchResponse): void {
    if (!this.#stream.admits(this)) return;
    this.#next = resumeRevision(this.#next, response);
    if (response.created) {
      // A watch that continues was announced before. If it may not continue, it ends like any
      // other, unless the client can reconnect with a new token.
      if (!this.isCreated) this.#stream.send(this, response);
      else if (tokenErrorOf(response) !== null) this.#stream.fail(errTokenExpired);
      else if (response.canceled) this.#stream.send(this, { ...response, created: false });
      this.isCreated = true;
      return;
    }
    const isProgress = response.events.length === 0 && !response.canceled;
    if (!isProgress || this.#request.progress_notify) this.#stream.send(this, response);
    if (isProgress) this.#stream.noteProgress(this, response);
  }

  onEnd(error: EtcdError | null): void {
    if (error !== null) this.#stream.fail(error);
  }
}

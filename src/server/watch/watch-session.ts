/**
 * Serves one Watch call: answers its requests and sends the events that the hub delivers.
 *
 * Every response enters the call's single queue at once. So the answer to a create request precedes
 * the watcher's events, and a progress notification follows all events up to its revision. While a
 * client does not read, the hub sends nothing to this call (`writable`) and its requests are paused
 * (`pause`). The queue holds at most `streamQueueBytesMax` and one more response, or one more part
 * of a large one (large-response.ts).
 */
import {
  EtcdError,
  encodeWatchResponse,
  errCompacted,
  errRequestTooManyRequests,
  errWatchCanceled,
  GRPC_CODE_NAMES,
  GrpcCode,
  ProtoWriter,
  type RequestStream,
  type StreamCall,
  type WatchCreateRequest,
  WatchCreateRequestFilterType,
  type WatchRequest,
  type WatchResponseInit,
} from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import { concatBytes } from "../../base/bytes.ts";
import type { Timer } from "../../io/index.ts";
import {
  type CreateProblem,
  type EventSelection,
  type RevisionReader,
  type Watcher,
  type WatcherSet,
  type WatchId,
  type WatchSink,
  watchedRange,
} from "../../mvcc/watch/index.ts";
import { type LargeOutcome, LargeResponse, type ResponseOutput } from "./large-response.ts";
import type { SharedTask } from "./shared-task.ts";
import { PROGRESS_NOTIFY_INTERVAL_MS_MIN, type WatchServiceParts } from "./watch-limits.ts";
import { PIECE_UNITS, type WatchResponseEncoder } from "./watch-response-encoder.ts";
import type { WatchStreamUse } from "./watch-stream-use.ts";

/**
 * Watch id in responses that concern no watcher: refused creates, and progress of the whole stream.
 */
const NO_WATCH_ID = -1;

/** Replaces an empty key in a watch request. */
const SMALLEST_KEY = new Uint8Array([0]);

/** Approximate memory of one watcher, in bytes. */
const WATCHER_BYTES = 1024;

/** Pause before a full stream is checked again, when its call announces no drain event. */
const RETRY_MS = 10;

/** Size above which a response waits while memory is exhausted, and the pause before the next check. */
const URGENT_BYTES_MAX = 16 * 1024;
const MEMORY_RETRY_MS = 200;

/** Size up to which events are copied into one message. Larger responses refer to shared pieces. */
const JOINED_BYTES_MAX = 8 * 1024;
/** Maximum size of the header and the watch id of a response. */
const HEAD_BYTES_MAX = 64;

/** Units of the budget for handling a request, and for checking the permission of a watcher. */
const REQUEST_UNITS = 4;
const REVIEW_UNITS = 2;
/** Units for looking at a watcher when progress notifications are due. */
const PROGRESS_UNITS = 1 / 8;

/** Its code makes clients reconnect and resume their watches after the last complete response. */
const errResponseInterrupted = new EtcdError(
  GrpcCode.Unavailable,
  "etcdserver: a revision was compacted while its watch events were being sent",
);

const errHistoryGap = new EtcdError(
  GrpcCode.Unavailable,
  "etcdserver: the history of this watch stream was compacted",
);

const CREATE_REASONS: Readonly<Record<CreateProblem, string>> = {
  "negative-revision": errCompacted.message,
  "empty-range": "mvcc: watcher range is empty",
  "duplicate-id": "mvcc: duplicate watch ID provided on the WatchStream",
};

/** Formats an error for responses that carry a text instead of ending the call, as etcd does. */
function statusText({ code, message }: EtcdError): string {
  return `rpc error: code = ${GRPC_CODE_NAMES[code]} desc = ${message}`;
}

export class WatchSession implements WatchSink, ResponseOutput {
  readonly #parts: WatchServiceParts;
  readonly #encoder: WatchResponseEncoder;
  readonly #task: SharedTask;
  readonly #requests: RequestStream<WatchRequest>;
  readonly #call: StreamCall<WatchResponseInit>;
  readonly #stream: WatcherSet;
  readonly #onClosed: () => void;
  readonly #progressIntervalMs: number;
  /** True while the client does not read. Requests that already arrived are still answered. */
  #blocked = false;
  /** True after the call itself refused more data. It will announce when there is room again. */
  #awaitsDrain = false;
  /** True while the stream is blocked, because the member has no memory for its next response. */
  #awaitsMemory = false;
  #closed = false;
  #progressTimer: Timer | null = null;
  #retryTimer: Timer | null = null;
  #eventsSinceEmpty = 0;
  #eventBytes = 0;
  /** User who created the watchers, or "" if no authentication was needed. */
  #userName = "";
  /**
   * Fragments that found no room, and all later responses. Clients drop incomplete fragments when
   * another response comes between them.
   */
  readonly #unsent: (readonly Uint8Array[])[] = [];
  #large: LargeResponse | null = null;
  /** Check of the watchers' permissions. No events are sent until it is over. */
  #review: Steps<void> | null = null;
  #progressRound: Steps<void> | null = null;
  /** Progress notifications after a compaction. Unlike the periodic ones, they wait until the stream has room. */
  #compactionRound: Steps<void> | null = null;

  constructor(
    parts: WatchServiceParts,
    encoder: WatchResponseEncoder,
    task: SharedTask,
    requests: RequestStream<WatchRequest>,
    call: StreamCall<WatchResponseInit>,
    onClosed: () => void,
  ) {
    this.#parts = parts;
    this.#encoder = encoder;
    this.#task = task;
    this.#requests = requests;
    this.#call = call;
    this.#onClosed = onClosed;
    this.#stream = parts.hub.openSet(this);
    const intervalMs = Math.max(
      parts.limits.progressNotifyIntervalMs,
      PROGRESS_NOTIFY_INTERVAL_MS_MIN,
    );
    // A random part of up to a tenth keeps streams that were opened together from sending progress
    // together.
    const jitterMs = Math.floor(intervalMs / 10);
    this.#progressIntervalMs = intervalMs + (jitterMs === 0 ? 0 : parts.random.uint32() % jitterMs);
  }

  /**
   * Starts listening to the call. Requests, and even the call's end, may arrive before this
   * returns.
   */
  start(): void {
    const call = this.#call;
    const requests = this.#requests;
    call.onDrain(() => {
      this.#awaitsDrain = false;
      this.#lookForRoom();
    });
    // A client that closes its half of the stream keeps its watchers.
    requests.onEnd(() => {});
    call.onAbort(() => this.fail(errWatchCanceled));
    if (!this.#closed) requests.onMessage((request) => this.#handle(request));
  }

  /** Returns the number of events passed to the call that may not have been sent yet. */
  pendingEvents(): number {
    if (this.#call.queuedBytes === 0) this.#eventsSinceEmpty = 0;
    return this.#eventsSinceEmpty;
  }

  /** Returns the cost of the stream, named by its first watcher. Most streams have only one. */
  use(): WatchStreamUse {
    const watchers = this.#stream.watchers;
    const [first] = watchers.values();
    return {
      client: this.#call.context.peerAddress,
      range: first === undefined ? null : watchedRange(first),
      watchers: watchers.size,
      behind: this.#behindCount,
      bytes: this.#eventBytes,
      waitingEvents: this.pendingEvents(),
      waitingBytes: this.#call.queuedBytes,
    };
  }

  /** Compares by waiting data first, then by watchers that are behind, then by data sent. */
  isHeavierThan(other: WatchSession): boolean {
    const difference =
      this.#call.queuedBytes - other.#call.queuedBytes ||
      this.#behindCount - other.#behindCount ||
      this.#eventBytes - other.#eventBytes;
    return difference > 0;
  }

  get #behindCount(): number {
    return this.#stream.watchers.size - this.#stream.syncedCount;
  }

  /** Ends the call and releases its resources. */
  fail(error: EtcdError): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#large = null;
    this.#stream.close();
    this.#progressTimer?.cancel();
    this.#retryTimer?.cancel();
    this.#onClosed();
    this.#call.fail(error);
  }

  /**
   * Cancels the watchers that need a revision below `compactRevision`, and returns the number of watchers that it
   * examined. If there are more than `countMax`, or a large response is in the way, it ends the call instead. The
   * client then resumes its watches, which are canceled as compacted.
   */
  cancelBelow(compactRevision: number, countMax: number): number {
    const { size } = this.#stream.watchers;
    if (size > countMax || this.#large !== null) {
      this.fail(errHistoryGap);
      return 0;
    }
    this.#stream.cancelBelow(compactRevision);
    return size;
  }

  /** Continues the session's long work, and returns whether it can do more at once. */
  readonly #work = (): boolean => {
    if (this.#closed) return false;
    if (this.#review !== null) {
      if (!this.#review.next().done) return true;
      this.#review = null;
      this.#stream.drained();
    }
    if (this.#progressRound?.next().done) this.#progressRound = null;
    if (this.writable && this.#compactionRound?.next().done) this.#compactionRound = null;
    if (this.#sendLarge() || this.#progressRound !== null) return true;
    return this.writable && this.#compactionRound !== null;
  };

  // The interface for the hub.

  get writable(): boolean {
    return !this.#blocked && !this.#closed && this.#large === null && this.#review === null;
  }

  /** Each stream may hold one response, so many clients that do not read could exceed the limit. */
  admits(byteCount: number): boolean {
    if (byteCount <= URGENT_BYTES_MAX || !this.#parts.memory.isExhausted()) return true;
    this.#blocked = true;
    this.#awaitsMemory = true;
    this.#retryLater();
    return false;
  }

  deliver(watcher: Watcher, events: EventSelection, headerRevision: number): void {
    const { times } = this.#parts;
    const sinceMs = times.beginEvents();
    this.#deliver(watcher, events, headerRevision);
    times.endEvents(sinceMs, events.eventCount);
  }

  #deliver(watcher: Watcher, events: EventSelection, headerRevision: number): void {
    this.#countEvents(watcher, events.eventCount);
    const bytesMax = watcher.fragment
      ? this.#parts.limits.fragmentBytesMax
      : Number.POSITIVE_INFINITY;
    if (events.byteCount <= JOINED_BYTES_MAX && events.byteCount + HEAD_BYTES_MAX < bytesMax) {
      const message = this.#encoder.whole(watcher.id, events, headerRevision);
      this.#eventBytes += message.length;
      budget.spendItem(message.length);
      this.#sent(this.#call.sendEncoded(message));
      return;
    }
    for (const pieces of this.#encoder.pieces(watcher.id, events, headerRevision, bytesMax)) {
      this.#eventBytes += byteCountOf(pieces);
      this.#unsent.push(pieces);
    }
    this.#sendUnsent();
  }

  #countEvents(watcher: Watcher, eventCount: number): void {
    watcher.quiet = false;
    if (this.#eventsSinceEmpty > 0 && this.#call.queuedBytes === 0) this.#eventsSinceEmpty = 0;
    this.#eventsSinceEmpty += eventCount;
  }

  deliverLarge(watcher: Watcher, reader: RevisionReader, headerRevision: number): void {
    const head = this.#encoder.head(watcher.id, headerRevision);
    const { fragmentBytesMax } = this.#parts.limits;
    this.#large = new LargeResponse(watcher, reader, head, this, fragmentBytesMax);
    if (this.#sendLarge()) this.#task.add(this.#work);
  }

  compacted(watcher: Watcher, compactRevision: number): void {
    this.#send({
      // Only this response has an empty revision and reason, as in etcd.
      header: this.#parts.headers.header(0),
      watch_id: watcher.id,
      canceled: true,
      compact_revision: compactRevision,
    });
  }

  // Large responses.

  get takesParts(): boolean {
    return this.#call.sendPart !== undefined;
  }

  get measurePart(): ResponseOutput["measurePart"] {
    return this.#call.measurePart;
  }

  sendEvents(pieces: readonly Uint8Array[], restBytes: number, measuredBytes?: number): void {
    this.#eventBytes += byteCountOf(pieces);
    this.#write(pieces, restBytes, measuredBytes);
  }

  refuseMemory(bytes: number): EtcdError | null {
    return this.#parts.memory.refuseAnswer(this.#call, bytes);
  }

  /** Continues the large response. Returns whether it can continue without waiting for the client. */
  #sendLarge(): boolean {
    const large = this.#large;
    if (large === null || !this.admits(Number.POSITIVE_INFINITY)) return false;
    while (large === this.#large && !this.#blocked) {
      const step = large.steps.next();
      if (step.done) this.#finishLarge(large, step.value);
      else if (budget.isSpent()) return !this.#blocked;
    }
    return false;
  }

  #finishLarge(large: LargeResponse, outcome: LargeOutcome): void {
    const { watcher, hasBegun, eventCount } = large;
    if (this.#closed) return;
    if (outcome !== "sent" && hasBegun) {
      // A message that has begun can be neither completed nor taken back. Clients resume after
      // Unavailable, which at the compact revision would give them events without previous values.
      this.fail(large.hasLostOnlyPrevious ? errCompacted : errResponseInterrupted);
      return;
    }
    this.#large = null;
    if (outcome === "too-large") this.#cancel(watcher.id, tooLargeReason(watcher.nextRevision));
    else if (outcome === "sent" && eventCount > 0) this.#countEvents(watcher, eventCount);
    this.#stream.finishLarge(watcher, outcome === "sent" ? eventCount : null);
    if (hasBegun) this.#continueSending();
    else this.#stream.drained();
  }

  // Requests of the client.

  #handle(request: WatchRequest): void {
    if (this.#closed) return;
    const { create_request, cancel_request, progress_request } = request;
    const { times } = this.#parts;
    if (create_request !== undefined) times.control(() => this.#create(create_request));
    else if (cancel_request !== undefined)
      times.control(() => this.#cancel(cancel_request.watch_id));
    else if (progress_request !== undefined) times.progress(() => this.#progress());
    // A request without any content is ignored, as in etcd.
    budget.spend(REQUEST_UNITS);
  }

  #create(request: WatchCreateRequest): void {
    const { access, memory, limits, hub } = this.#parts;
    // The revision is checked before permissions, as in etcd.
    if (request.start_revision < 0) {
      this.#refuse(CREATE_REASONS["negative-revision"]);
      return;
    }
    const key = request.key.length === 0 ? SMALLEST_KEY : request.key;
    const { context } = this.#call;
    const need = [{ writes: false, key, rangeEnd: request.range_end }];
    const denied = access.refuse(context, need) ?? memory.refuse(this.#call, WATCHER_BYTES);
    if (denied !== null) {
      this.#refuse(statusText(denied));
      return;
    }
    const asker = access.identify(context);
    if (!(asker instanceof EtcdError)) this.#userName = asker.userName;
    if (this.#stream.watchers.size >= limits.watchersPerStreamMax) {
      this.#refuse(errRequestTooManyRequests.message);
      return;
    }
    const created = this.#stream.create({
      key,
      rangeEnd: request.range_end,
      startRevision: request.start_revision,
      id: request.watch_id,
      dropPuts: request.filters.includes(WatchCreateRequestFilterType.NOPUT),
      dropDeletes: request.filters.includes(WatchCreateRequestFilterType.NODELETE),
      withPrevious: request.prev_kv,
      fragment: request.fragment,
      progressNotify: request.progress_notify,
    });
    if (typeof created === "string") {
      this.#refuse(CREATE_REASONS[created]);
      return;
    }
    this.#send({
      header: this.#parts.headers.header(hub.storeRevision),
      watch_id: created.id,
      created: true,
    });
    if (created.progressNotify) this.#startProgressTimer();
  }

  #refuse(reason: string): void {
    this.#send({
      header: this.#parts.headers.header(this.#parts.hub.storeRevision),
      watch_id: NO_WATCH_ID,
      created: true,
      canceled: true,
      cancel_reason: reason,
    });
  }

  #cancel(watchId: WatchId, reason = ""): void {
    if (!this.#stream.cancel(watchId)) return;
    if (this.#large?.watcher.state === "closed" && !this.#large.hasBegun) {
      this.#large = null;
      this.#stream.drained();
    }
    this.#send({
      header: this.#parts.headers.header(this.#parts.hub.storeRevision),
      watch_id: watchId,
      canceled: true,
      cancel_reason: reason,
    });
  }

  /**
   * Ends the watchers whose range the user may no longer read. The stream receives no events until
   * that is done, so that they see no later key (GHSA-xg4h). `changed` names the users with fewer
   * permissions, or is null for everybody.
   */
  review(changed: ReadonlySet<string> | null): void {
    const { access } = this.#parts;
    if (this.#userName === "") {
      // The watchers may have been created before authentication was switched on. A certificate may
      // still identify their user.
      const asker = access.identify(this.#call.context);
      if (!(asker instanceof EtcdError)) this.#userName = asker.userName;
    }
    if (changed !== null && !changed.has(this.#userName)) return;
    this.#review = this.#reviewWatchers();
    this.#task.add(this.#work);
  }

  *#reviewWatchers(): Steps<void> {
    for (const watcher of this.#stream.watchers.values()) {
      const need = [{ writes: false, ...watchedRange(watcher) }];
      const denied = this.#parts.access.refuseUser(this.#userName, need, this.#call.context.login);
      if (denied !== null) this.#cancel(watcher.id, statusText(denied));
      budget.spend(REVIEW_UNITS);
      if (budget.isSpent()) yield;
    }
  }

  /** Answers a progress request, unless events are still to be sent. The client then asks again. */
  #progress(): void {
    const revision = this.#stream.progressRevision();
    if (revision === null) return;
    this.#send({ header: this.#parts.headers.header(revision), watch_id: NO_WATCH_ID });
  }

  // Periodic progress notifications.

  #startProgressTimer(): void {
    if (this.#progressTimer !== null || this.#closed) return;
    this.#progressTimer = this.#parts.clock.setTimer(this.#progressIntervalMs, () => {
      this.#progressRound = this.#notifyQuietWatchers();
      this.#task.add(this.#work);
    });
  }

  *#notifyQuietWatchers(): Steps<void> {
    let wanted = false;
    for (const watcher of this.#stream.watchers.values()) {
      if (watcher.progressNotify && watcher.state !== "compacted") {
        wanted = true;
        if (watcher.quiet && this.writable) {
          this.#parts.times.progress(() => this.#notifyProgress(watcher));
        }
        watcher.quiet = true;
      }
      budget.spend(PROGRESS_UNITS);
      if (budget.isSpent()) yield;
    }
    this.#progressTimer = null;
    if (wanted) this.#startProgressTimer();
  }

  onCompaction(): void {
    // The timer exists for as long as a watcher wants progress notifications.
    if (this.#progressTimer === null) return;
    this.#compactionRound = this.#notifyAllWatchers();
    this.#task.add(this.#work);
  }

  *#notifyAllWatchers(): Steps<void> {
    const { hub } = this.#parts;
    for (const watcher of this.#stream.watchers.values()) {
      // The hub may still be delivering earlier revisions.
      while (hub.revision < Math.max(hub.compactRevision, this.#stream.sentRevision)) yield;
      if (watcher.progressNotify) this.#notifyProgress(watcher);
      budget.spend(PROGRESS_UNITS);
      if (budget.isSpent() || !this.writable) yield;
    }
  }

  #notifyProgress(watcher: Watcher): void {
    const revision = this.#stream.watcherProgressRevision(watcher);
    if (revision === null) return;
    this.#send({ header: this.#parts.headers.header(revision), watch_id: watcher.id });
  }

  // Sending, also to a client that does not read.

  #send(response: WatchResponseInit): void {
    if (this.#closed) return;
    budget.spend(1);
    if (this.#unsent.length === 0 && !this.#large?.hasBegun) {
      this.#sent(this.#call.send(response));
      return;
    }
    const writer = new ProtoWriter();
    encodeWatchResponse(writer, response);
    this.#unsent.push([writer.finish()]);
    this.#requests.pause();
  }

  #sendUnsent(): void {
    let sent = 0;
    while (sent < this.#unsent.length && !this.#blocked && !this.#closed) {
      this.#write(this.#unsent[sent++]!, 0);
    }
    this.#unsent.splice(0, sent);
  }

  /** Sends a message, or a part of one if `restBytes` more follow. */
  #write(pieces: readonly Uint8Array[], restBytes: number, measuredBytes?: number): void {
    const call = this.#call;
    budget.spend(pieces.length * PIECE_UNITS);
    budget.spendItem(byteCountOf(pieces));
    if (call.sendPart !== undefined) this.#sent(call.sendPart(pieces, restBytes, measuredBytes));
    else this.#sent(call.sendEncoded(pieces.length === 1 ? pieces[0]! : concatBytes(pieces)));
  }

  #sent(accepted: boolean): void {
    if (accepted && this.#call.queuedBytes < this.#parts.limits.streamQueueBytesMax) return;
    if (!this.#blocked || this.#awaitsMemory) this.#requests.pause();
    this.#blocked = true;
    // Only our own limit was exceeded, so the call will announce no drain event.
    if (accepted) this.#retryLater();
    else this.#awaitsDrain = true;
  }

  #retryLater(): void {
    if (this.#retryTimer !== null || this.#closed) return;
    this.#retryTimer = this.#parts.clock.setTimer(
      this.#awaitsMemory ? MEMORY_RETRY_MS : RETRY_MS,
      () => {
        this.#retryTimer = null;
        this.#lookForRoom();
      },
    );
  }

  #lookForRoom(): void {
    if (!this.#blocked || this.#awaitsDrain || this.#closed) return;
    this.#awaitsMemory &&= this.#parts.memory.isExhausted();
    if (this.#awaitsMemory || this.#call.queuedBytes >= this.#parts.limits.streamQueueBytesMax) {
      this.#retryLater();
      return;
    }
    this.#blocked = false;
    this.#continueSending();
  }

  #continueSending(): void {
    if (this.#large !== null || this.#compactionRound !== null) this.#task.add(this.#work);
    if (!this.#large?.hasBegun) this.#sendUnsent();
    if (this.#blocked || this.#closed || this.#unsent.length > 0) return;
    this.#requests.resume();
    this.#stream.drained();
  }
}

function byteCountOf(pieces: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const piece of pieces) bytes += piece.length;
  return bytes;
}

function tooLargeReason(revision: number): string {
  return `etcdserver: the events of revision ${revision} are too large for one watch response; enable fragments`;
}

/**
 * Sends the responses of one Watch call, including the events that the hub delivers, as fast as the client reads them.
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
  GrpcCode,
  ProtoWriter,
  type RequestStream,
  type StreamCall,
  type WatchRequest,
  type WatchResponseInit,
} from "../../api/index.ts";
import { budget } from "../../base/budget.ts";
import { concatBytes } from "../../base/bytes.ts";
import type { Timer } from "../../io/index.ts";
import type {
  EventSelection,
  RevisionReader,
  Watcher,
  WatcherSet,
  WatchId,
  WatchSink,
} from "../../mvcc/watch/index.ts";
import { type LargeOutcome, LargeResponse, type ResponseOutput } from "./large-response.ts";
import { WATCH_PATH, type WatchServiceParts } from "./watch-limits.ts";
import { PIECE_UNITS, type WatchResponseEncoder } from "./watch-response-encoder.ts";

/** Pause before a full stream is checked again, when its call announces no drain event. */
const RETRY_MS = 10;

/** Size above which a response waits while memory is exhausted, and the pause before the next check. */
const URGENT_BYTES_MAX = 16 * 1024;
const MEMORY_RETRY_MS = 200;

/** Size up to which events are copied into one message. Larger responses refer to shared pieces. */
const JOINED_BYTES_MAX = 8 * 1024;
/** Maximum size of the header and the watch id of a response. */
const HEAD_BYTES_MAX = 64;

/** Its code makes clients reconnect and resume their watches after the last complete response. */
const errResponseInterrupted = new EtcdError(
  GrpcCode.Unavailable,
  "etcdserver: a revision was compacted while its watch events were being sent",
);

export interface WatchSenderOwner {
  fail(error: EtcdError): void;
  /** Schedules the background work that needs room in the stream, including `sendLarge`. */
  continueWork(): void;
}

export class WatchSender implements WatchSink, ResponseOutput {
  readonly stream: WatcherSet;
  /** While this is true, the hub delivers no events. */
  areEventsHeld = false;
  closed = false;
  eventBytes = 0;
  readonly #parts: WatchServiceParts;
  readonly #encoder: WatchResponseEncoder;
  readonly #requests: RequestStream<WatchRequest>;
  readonly #call: StreamCall<WatchResponseInit>;
  readonly #owner: WatchSenderOwner;
  /** True while the client does not read. Requests that already arrived are still answered. */
  #blocked = false;
  /** True after the call itself refused more data. It will announce when there is room again. */
  #awaitsDrain = false;
  /** True while the stream is blocked, because the member has no memory for its next response. */
  #awaitsMemory = false;
  #retryTimer: Timer | null = null;
  #eventsSinceEmpty = 0;
  /**
   * Fragments that found no room, and all later responses. Clients drop incomplete fragments when
   * another response comes between them.
   */
  readonly #unsent: (readonly Uint8Array[])[] = [];
  #large: LargeResponse | null = null;

  constructor(
    parts: WatchServiceParts,
    encoder: WatchResponseEncoder,
    requests: RequestStream<WatchRequest>,
    call: StreamCall<WatchResponseInit>,
    owner: WatchSenderOwner,
  ) {
    this.#parts = parts;
    this.#encoder = encoder;
    this.#requests = requests;
    this.#call = call;
    this.#owner = owner;
    this.stream = parts.hub.openSet(this);
  }

  /** Returns the number of events passed to the call that may not have been sent yet. */
  pendingEvents(): number {
    if (this.#call.queuedBytes === 0) this.#eventsSinceEmpty = 0;
    return this.#eventsSinceEmpty;
  }

  /** Ends a watcher, and tells the client. */
  cancel(watchId: WatchId, reason = ""): void {
    if (!this.stream.cancel(watchId)) return;
    if (this.#large?.watcher.state === "closed" && !this.#large.hasBegun) {
      this.#large = null;
      this.stream.drained();
    }
    this.send({
      header: this.#parts.headers.header(this.#parts.hub.storeRevision),
      watch_id: watchId,
      canceled: true,
      cancel_reason: reason,
    });
  }

  close(): void {
    this.closed = true;
    this.#large = null;
    this.stream.close();
    this.#retryTimer?.cancel();
  }

  // The interface for the hub.

  get writable(): boolean {
    return !this.#blocked && !this.closed && this.#large === null && !this.areEventsHeld;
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
      this.eventBytes += message.length;
      budget.spendItem(message.length);
      this.#sent(this.#call.sendEncoded(message));
      return;
    }
    for (const pieces of this.#encoder.pieces(watcher.id, events, headerRevision, bytesMax)) {
      this.eventBytes += byteCountOf(pieces);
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
    if (this.sendLarge()) this.#owner.continueWork();
  }

  compacted(watcher: Watcher, compactRevision: number): void {
    this.send({
      // Only this response has an empty revision and reason, as in etcd.
      header: this.#parts.headers.header(0),
      watch_id: watcher.id,
      canceled: true,
      compact_revision: compactRevision,
    });
  }

  // Large responses.

  get hasLarge(): boolean {
    return this.#large !== null;
  }

  get takesParts(): boolean {
    return this.#call.sendPart !== undefined;
  }

  get measurePart(): ResponseOutput["measurePart"] {
    return this.#call.measurePart;
  }

  sendEvents(pieces: readonly Uint8Array[], restBytes: number, measuredBytes?: number): void {
    this.eventBytes += byteCountOf(pieces);
    this.#write(pieces, restBytes, measuredBytes);
  }

  refuseMemory(bytes: number): EtcdError | null {
    const error = this.#parts.memory.refuseAnswer(this.#call, bytes);
    if (error !== null) this.#parts.rejections.note(WATCH_PATH, this.#call.context, error);
    return error;
  }

  /** Continues the large response. Returns whether it can continue without waiting for the client. */
  sendLarge(): boolean {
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
    if (this.closed) return;
    if (outcome !== "sent" && hasBegun) {
      // A message that has begun can be neither completed nor taken back. Clients resume after
      // Unavailable, which at the compact revision would give them events without previous values.
      this.#owner.fail(large.hasLostOnlyPrevious ? errCompacted : errResponseInterrupted);
      return;
    }
    this.#large = null;
    if (outcome === "too-large") this.cancel(watcher.id, tooLargeReason(watcher.nextRevision));
    else if (outcome === "sent" && eventCount > 0) this.#countEvents(watcher, eventCount);
    this.stream.finishLarge(watcher, outcome === "sent" ? eventCount : null);
    if (hasBegun) this.#continueSending();
    else this.stream.drained();
  }

  // Sending, also to a client that does not read.

  send(response: WatchResponseInit): void {
    if (this.closed) return;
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
    while (sent < this.#unsent.length && !this.#blocked && !this.closed) {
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
    if (this.#retryTimer !== null || this.closed) return;
    this.#retryTimer = this.#parts.clock.setTimer(
      this.#awaitsMemory ? MEMORY_RETRY_MS : RETRY_MS,
      () => {
        this.#retryTimer = null;
        this.#lookForRoom();
      },
    );
  }

  onDrain(): void {
    this.#awaitsDrain = false;
    this.#lookForRoom();
  }

  #lookForRoom(): void {
    if (!this.#blocked || this.#awaitsDrain || this.closed) return;
    this.#awaitsMemory &&= this.#parts.memory.isExhausted();
    if (this.#awaitsMemory || this.#call.queuedBytes >= this.#parts.limits.streamQueueBytesMax) {
      this.#retryLater();
      return;
    }
    this.#blocked = false;
    this.#continueSending();
  }

  #continueSending(): void {
    this.#owner.continueWork();
    if (!this.#large?.hasBegun) this.#sendUnsent();
    if (this.#blocked || this.closed || this.#unsent.length > 0) return;
    this.#requests.resume();
    this.stream.drained();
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

/** Stand-ins for tests of the watch service, such as a call that keeps the responses it gets. */
import {
  type CallContext,
  decodeWatchRequest,
  decodeWatchResponse,
  EncodedMessage,
  type EtcdError,
  encodeWatchRequest,
  encodeWatchResponse,
  MemberInstruments,
  ProtoWriter,
  type RequestStream,
  type StreamCall,
  type WatchRequest,
  type WatchRequestInit,
  type WatchResponse,
  type WatchResponseInit,
} from "../../../api/index.ts";
import { budget } from "../../../base/budget.ts";
import { concatBytes } from "../../../base/bytes.ts";
import type { Random } from "../../../io/index.ts";
import { SimClock } from "../../../io/testing/sim-clock.ts";
import {
  type MemoryChange,
  MemoryChangeSource,
} from "../../../mvcc/testing/change-source-model.ts";
import { WatchHub } from "../../../mvcc/watch/index.ts";
import { MemberWatches } from "../member-watches.ts";
import type { WatchAccess, WatchServiceLimits, WatchServiceParts } from "../watch-limits.ts";
import { WatchTimes } from "../watch-times.ts";

const CONTEXT: CallContext = {
  token: null,
  requireLeader: false,
  clientApiVersion: "unknown",
  peerName: "",
  viaGateway: false,
  peerAddress: "127.0.0.1:1",
  deadlineMs: Infinity,
  span: null,
};

/** One client's Watch call. Responses wait in `queue` while `reading` is false. */
export class FakeWatchCall implements StreamCall<WatchResponseInit>, RequestStream<WatchRequest> {
  readonly context: CallContext;
  readonly responses: WatchResponse[] = [];
  readonly messages: Uint8Array[] = [];
  error: EtcdError | null = null;
  reading = true;
  paused = false;
  aborted = false;
  queuedBytes = 0;
  /** `send` returns false once this many bytes are queued. */
  highWaterBytes: number;
  #message: (request: WatchRequest) => void = () => {};
  #drain: () => void = () => {};
  #abort: () => void = () => {};
  #waiting: WatchRequest[] = [];
  #owesDrain = false;
  /** Parts of the message that is being received. */
  #parts: Uint8Array[] = [];
  #restBytes = 0;
  ended = false;

  constructor(highWaterBytes = Infinity, context: Partial<CallContext> = {}) {
    this.highWaterBytes = highWaterBytes;
    this.context = { ...CONTEXT, ...context };
  }

  // The client's interface.

  request(init: WatchRequestInit): void {
    const writer = new ProtoWriter();
    encodeWatchRequest(writer, init);
    const request = decodeWatchRequest(writer.finish());
    if (this.paused) this.#waiting.push(request);
    else this.#message(request);
  }

  /** Lets the client read all waiting responses. */
  drainAll(): void {
    this.queuedBytes = 0;
    if (!this.#owesDrain) return;
    this.#owesDrain = false;
    this.#drain();
  }

  hangUp(): void {
    this.aborted = true;
    this.#abort();
  }

  take(): WatchResponse[] {
    return this.responses.splice(0);
  }

  // The call's interface to the service.

  send(response: WatchResponseInit): boolean {
    const writer = new ProtoWriter();
    if (response instanceof EncodedMessage) return this.sendEncoded(concatBytes(response.pieces));
    encodeWatchResponse(writer, response);
    return this.sendEncoded(writer.finish());
  }

  sendEncoded(bytes: Uint8Array): boolean {
    if (this.#restBytes > 0) throw new Error("a message was sent inside another one");
    this.#receive(bytes);
    return this.#queue(bytes.length);
  }

  sendPart: StreamCall<WatchResponseInit>["sendPart"] = (pieces, restBytes) => {
    const bytes = concatBytes(pieces);
    if (this.#restBytes > 0 && this.#restBytes !== bytes.length + restBytes) {
      throw new Error("the parts do not add up to the announced length");
    }
    this.#restBytes = restBytes;
    this.#parts.push(bytes);
    if (restBytes === 0) this.#receive(concatBytes(this.#parts.splice(0)));
    return this.#queue(bytes.length);
  };

  #receive(message: Uint8Array): void {
    this.messages.push(message);
    this.responses.push(decodeWatchResponse(message));
  }

  #queue(byteCount: number): boolean {
    if (!this.reading) this.queuedBytes += byteCount;
    if (this.queuedBytes < this.highWaterBytes) return true;
    this.#owesDrain = true;
    return false;
  }

  end(): void {
    this.ended = true;
  }

  fail(error: EtcdError): void {
    this.error = error;
  }

  onDrain(listener: () => void): void {
    this.#drain = listener;
  }

  onAbort(listener: () => void): void {
    this.#abort = listener;
  }

  onMessage(listener: (request: WatchRequest) => void): void {
    this.#message = listener;
  }

  onEnd(_listener: () => void): void {}

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    this.paused = false;
    while (!this.paused && this.#waiting.length > 0) this.#message(this.#waiting.shift()!);
  }
}

export interface WatchServerSetup {
  readonly limits?: Partial<WatchServiceLimits>;
  readonly access?: WatchAccess;
  readonly rejections?: WatchServiceParts["rejections"];
  readonly refuseAnswer?: () => EtcdError | null;
}

/** A watch service over a store in memory, driven by hand. */
export class WatchFixture {
  readonly source = new MemoryChangeSource();
  readonly hub: WatchHub;
  readonly clock = new SimClock();
  readonly server: MemberWatches;
  isMemoryExhausted = false;
  readonly #tasks = new Set<() => boolean>();

  constructor(setup: WatchServerSetup = {}) {
    this.hub = new WatchHub(this.source);
    const random: Random = { uint32: () => 12345, fill: () => {} };
    this.server = new MemberWatches({
      hub: this.hub,
      clock: this.clock,
      random,
      background: { add: (task) => this.#tasks.add(task) },
      headers: {
        header: (revision) => ({ cluster_id: 7n, member_id: 8n, revision, raft_term: 2 }),
      },
      access: setup.access ?? {
        identify: () => ({ userName: "" }),
        refuse: () => null,
        refuseUser: () => null,
      },
      rejections: setup.rejections ?? { note: () => {} },
      memory: {
        refuse: () => null,
        refuseOpen: () => null,
        refuseAnswer: setup.refuseAnswer ?? (() => null),
        isExhausted: () => this.isMemoryExhausted,
      },
      times: new WatchTimes(new MemberInstruments(), this.clock),
      limits: {
        progressNotifyIntervalMs: 600_000,
        fragmentBytesMax: 2 << 20,
        streamQueueBytesMax: 1 << 20,
        watchersPerStreamMax: 100_000,
        ...setup.limits,
      },
    });
  }

  open(highWaterBytes = Infinity, context: Partial<CallContext> = {}): FakeWatchCall {
    const call = new FakeWatchCall(highWaterBytes, context);
    this.server.watch(call, call);
    return call;
  }

  commit(changes: readonly MemoryChange[]): void {
    const batch = this.source.commit(changes);
    if (batch !== null) this.hub.notify(batch);
  }

  /** Runs one step of a background task. Returns false if there was none. */
  step(): boolean {
    const [task] = this.#tasks;
    if (task === undefined) return false;
    this.#tasks.delete(task);
    budget.renew();
    if (task()) this.#tasks.add(task);
    return true;
  }

  /** Runs background work until none is left. Returns the units of its longest step. */
  settle(): number {
    let longest = 0;
    for (let steps = 0, before = budget.total; this.step(); before = budget.total) {
      if (++steps > 100_000) throw new Error("background work does not end");
      longest = Math.max(longest, budget.total - before);
    }
    return longest;
  }

  /** Advances the clock, and runs the work that its timers start. */
  advance(ms: number): void {
    this.clock.advance(ms);
    this.settle();
  }
}

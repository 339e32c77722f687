/**
 * Watches. All watchers of a client share one stream; when it breaks, it is opened again, and every
 * watcher continues after its last revision. So a listener sees each event exactly once and in
 * order.
 *
 * Invariants: creates are answered in the order in which they were sent; `onEnd` is called once for
 * each watcher, and last; the client chooses the watchers' ids, and uses none twice on a stream.
 */
import type { EtcdError, WatchCreateRequestInit, WatchResponse } from "../../api/index.ts";
import { GrpcCode } from "../../api/index.ts";
import type { Caller, OpenStream } from "../calls/caller.ts";
import { MessageQueue } from "../calls/message-queue.ts";
import type { CallOptions } from "../calls/options.ts";
import { newBackoff, RETRY_DELAY_MS_MAX } from "../calls/retry.ts";
import { Watcher, type WatchHandle, type WatchListener } from "./watcher.ts";

const WATCH_PATH = "/etcdserverpb.Watch/Watch";
const PROGRESS_WATCH_ID = -1;
const WATCHERS_MAX = 1_000_000;

export class WatchClient {
  readonly #caller: Caller;
  readonly #options: CallOptions;
  readonly #watchers = new Map<number, Watcher>();
  /** Watchers whose create was sent and is not answered yet, in order. */
  #creating: Watcher[] = [];
  #stream: OpenStream | null = null;
  #opening = false;
  #lastId = 0;
  readonly #backoff = newBackoff();

  constructor(caller: Caller, options: Pick<CallOptions, "token" | "isForEtcdClient"> = {}) {
    this.#caller = caller;
    this.#options = { ...options, requireLeader: true };
  }

  get watcherCount(): number {
    return this.#watchers.size;
  }

  /** Starts a watcher; listeners are called for everything the member says about it. */
  watch(request: WatchCreateRequestInit, listener: WatchListener): WatchHandle {
    const watcher = new Watcher(++this.#lastId, request, listener);
    if (this.#watchers.size >= WATCHERS_MAX)
      throw new RangeError("too many watchers on one client");
    this.#watchers.set(watcher.id, watcher);
    if (this.#stream === null) this.#open();
    else this.#create(watcher);
    return {
      cancel: () => this.#cancel(watcher),
      pause: () => this.#stream?.pause(),
      resume: () => this.#stream?.resume(),
    };
  }

  /**
   * Watches as an async iterable; leaving the loop cancels the watcher. A slow reader stops the
   * stream when more than `messagesMax` answers wait.
   */
  iterate(
    request: WatchCreateRequestInit,
    messagesMax?: number,
  ): AsyncIterable<WatchResponse> & { cancel(): void } {
    const queue = new MessageQueue<WatchResponse>(messagesMax);
    const handle = this.watch(request, {
      onResponse: (response) => queue.push(response),
      onEnd: (error) => queue.end(error),
    });
    queue.attach(handle);
    return queue;
  }

  /** Asks for a progress notice; it reaches every watcher, and nobody while there is none. */
  requestProgress(): void {
    this.#stream?.send({ progress_request: {} });
  }

  close(): void {
    const watchers = [...this.#watchers.values()];
    this.#watchers.clear();
    for (const watcher of watchers) watcher.end(null);
    this.#stream?.cancel();
    this.#stream = null;
  }

  #open(): void {
    if (this.#opening) return;
    this.#opening = true;
    const listener = {
      onMessage: (response: WatchResponse) => this.#answer(response),
      onClose: (error: EtcdError | null) => this.#closed(error),
    };
    this.#caller.stream(WATCH_PATH, listener, this.#options).then(
      (stream) => {
        this.#opening = false;
        if (this.#watchers.size === 0) return stream.cancel();
        this.#stream = stream;
        for (const watcher of this.#watchers.values()) this.#create(watcher);
      },
      (error: EtcdError) => {
        this.#opening = false;
        this.#closed(error);
      },
    );
  }

  #create(watcher: Watcher): void {
    this.#creating.push(watcher);
    this.#stream?.send({ create_request: watcher.createRequest() });
  }

  #cancel(watcher: Watcher): void {
    if (!this.#watchers.delete(watcher.id)) return;
    this.#stream?.send({ cancel_request: { watch_id: watcher.id } });
    watcher.end(null);
    if (this.#watchers.size === 0) {
      this.#stream?.cancel();
      this.#stream = null;
    }
  }

  #answer(response: WatchResponse): void {
    this.#backoff.reset();
    if (response.created) {
      const watcher = this.#creating.shift();
      if (watcher !== undefined) this.#deliver(watcher, response);
      return;
    }
    if (response.watch_id === PROGRESS_WATCH_ID) {
      for (const watcher of [...this.#watchers.values()]) this.#deliver(watcher, response);
      return;
    }
    const watcher = this.#watchers.get(Number(response.watch_id));
    if (watcher !== undefined) this.#deliver(watcher, response);
  }

  #deliver(watcher: Watcher, response: WatchResponse): void {
    if (!this.#watchers.has(watcher.id)) return;
    watcher.take(response);
    if (!response.canceled) return;
    this.#watchers.delete(watcher.id);
    watcher.end(null);
  }

  #closed(error: EtcdError | null): void {
    this.#stream = null;
    this.#creating = [];
    if (this.#watchers.size === 0) return;
    const mayReturn =
      error === null || error.code === GrpcCode.Unavailable || error.code === GrpcCode.Internal;
    if (!mayReturn) {
      const watchers = [...this.#watchers.values()];
      this.#watchers.clear();
      for (const watcher of watchers) watcher.end(error);
      return;
    }
    this.#caller.clock.setTimer(this.#backoff.nextMs(RETRY_DELAY_MS_MAX), () => {
      if (this.#watchers.size > 0 && this.#stream === null) this.#open();
    });
  }
}

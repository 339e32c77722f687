/** Calls under way to a member in the same process. Each one ends once: with its outcome, or early. */
import { type EtcdError, errContextCanceled, errContextDeadlineExceeded } from "../../api/index.ts";
import type { Clock, Timer } from "../../io/index.ts";
import { ClosedError } from "./caller.ts";
import type { CallOptions } from "./options.ts";

const WORKER_ITEMS_MAX = 1000;

/**
 * Adds something that `close` must end to a set. In a Cloudflare Worker, the code of a finished request never runs
 * again, so it cannot remove what it left open. The oldest item is therefore forgotten there when the set is full.
 */
export function track<Item>(items: Set<Item>, item: Item): void {
  items.add(item);
  if (items.size > WORKER_ITEMS_MAX && "WebSocketPair" in globalThis) {
    const [oldest] = items;
    items.delete(oldest!);
  }
}

export class OpenCalls {
  readonly #clock: Clock;
  readonly #calls = new Set<OpenCall>();
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Begins a call. Throws if it can only end at once. `onEarlyEnd` is told why the call has ended without its outcome.
   */
  begin({ timeoutMs, signal }: CallOptions, onEarlyEnd: (error: EtcdError) => void): OpenCall {
    if (this.#isClosed) throw new ClosedError();
    if (signal?.aborted) throw errContextCanceled;
    const call = new OpenCall(this.#calls, signal, onEarlyEnd);
    if (timeoutMs !== undefined) {
      call.timer = this.#clock.setTimer(timeoutMs, () => call.endEarly(errContextDeadlineExceeded));
    }
    return call;
  }

  /** Ends all calls, also later ones. */
  close(): void {
    this.#isClosed = true;
    for (const call of [...this.#calls]) call.endEarly(new ClosedError());
  }
}

export class OpenCall {
  /** Runs until the deadline, if there is one. */
  timer: Timer | null = null;
  isOpen = true;
  readonly #calls: Set<OpenCall>;
  readonly #signal: AbortSignal | undefined;
  readonly #onEarlyEnd: (error: EtcdError) => void;

  constructor(
    calls: Set<OpenCall>,
    signal: AbortSignal | undefined,
    onEarlyEnd: (error: EtcdError) => void,
  ) {
    this.#calls = calls;
    this.#signal = signal;
    this.#onEarlyEnd = onEarlyEnd;
    track(calls, this);
    signal?.addEventListener("abort", this.cancel);
  }

  readonly cancel = (): void => this.endEarly(errContextCanceled);

  /** Notes that the call has its outcome. Returns false if it had ended already. */
  end(): boolean {
    if (!this.isOpen) return false;
    this.isOpen = false;
    this.#calls.delete(this);
    this.timer?.cancel();
    this.#signal?.removeEventListener("abort", this.cancel);
    return true;
  }

  endEarly(error: EtcdError): void {
    if (this.end()) this.#onEarlyEnd(error);
  }
}

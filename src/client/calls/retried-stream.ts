/**
 * A stream that is opened again, with the same requests, if a member rejects it before its first response: after an
 * expired token with a new one, and after a learner on another endpoint. Unary calls are retried by `ClusterCaller`.
 */
import {
  EtcdError,
  errContextCanceled,
  errNotSupportedForLearner,
  GrpcCode,
  type WatchResponse,
} from "../../api/index.ts";
import { pause } from "../../io/index.ts";
import { type ClientMethod, isTokenError, type OpenStream, type StreamListener } from "./caller.ts";
import type { ClusterCaller } from "./cluster-caller.ts";
import type { CallOptions } from "./options.ts";
import { isRetriable, newBackoff, withoutCode } from "./retry.ts";

const LOG_INS_MAX = 10;
const DELAY_MS_MAX = 500;

type RetryingCaller = ClusterCaller<ClientMethod, Uint8Array, Uint8Array>;

/** Returns the error of a watch that was not created because of its token. A member leaves its stream open. */
export function tokenErrorOf({
  created,
  canceled,
  cancel_reason,
}: WatchResponse): EtcdError | null {
  if (!created || !canceled) return null;
  const error = withoutCode(new EtcdError(GrpcCode.Unknown, cancel_reason));
  return isTokenError(error) ? error : null;
}

export class RetriedStream implements OpenStream {
  readonly #caller: RetryingCaller;
  readonly #path: string;
  readonly #listener: StreamListener;
  readonly #options: CallOptions;
  readonly #deadlineMs: number;
  readonly #backoff = newBackoff();
  /** The current attempt, or null between two of them. */
  #stream: OpenStream | null = null;
  /** The requests so far, until there is a response. */
  #requests: unknown[] | null = [];
  #hasEndedSending = false;
  #isClosed = false;
  #logIns = 0;

  constructor(
    caller: RetryingCaller,
    path: string,
    listener: StreamListener,
    options: CallOptions,
  ) {
    this.#caller = caller;
    this.#path = path;
    this.#listener = listener;
    this.#options = options;
    this.#deadlineMs = caller.clock.monotonicMs() + (options.timeoutMs ?? Number.POSITIVE_INFINITY);
  }

  /** Rejects if there is no connection. */
  async open(options: CallOptions = this.#options): Promise<this> {
    let token = this.#caller.token;
    let isRejected = false;
    const retries = (error: EtcdError | null): boolean => {
      if (error === null || !this.#mayRetry(error)) return false;
      isRejected = true;
      this.#stream?.cancel();
      this.#stream = null;
      this.#reopen(error, token).catch((failure: EtcdError) => this.#close(failure));
      return true;
    };
    const listener: StreamListener = {
      onMessage: (message) => {
        if (isRejected || (this.#requests !== null && retries(tokenErrorOf(message)))) return;
        this.#requests = null;
        this.#listener.onMessage(message);
      },
      onClose: (error) => {
        if (!isRejected && !retries(error)) this.#close(error);
      },
    };
    const stream = await this.#caller.stream(this.#path, listener, options);
    token = this.#caller.token;
    if (this.#isClosed || isRejected) stream.cancel();
    else {
      this.#stream = stream;
      for (const request of this.#requests ?? []) stream.send(request);
      if (this.#hasEndedSending) stream.endSending();
    }
    return this;
  }

  send(request: unknown): boolean {
    const hasRoom = this.#stream?.send(request) ?? true;
    this.#requests?.push(request);
    return hasRoom;
  }

  endSending(): void {
    this.#hasEndedSending = true;
    this.#stream?.endSending();
  }

  cancel(): void {
    if (this.#stream === null) this.#close(errContextCanceled);
    else this.#stream.cancel();
  }

  pause(): void {
    this.#stream?.pause();
  }

  resume(): void {
    this.#stream?.resume();
  }

  doubt(): void {
    this.#stream?.doubt?.();
  }

  #leftMs(): number {
    return this.#deadlineMs - this.#caller.clock.monotonicMs();
  }

  #mayRetry(error: EtcdError): boolean {
    if (this.#requests === null || this.#isClosed || this.#leftMs() <= DELAY_MS_MAX) return false;
    if (error.message === errNotSupportedForLearner.message) return this.#caller.endpointCount > 1;
    const isRenewable = this.#caller.canLogIn && this.#options.token === undefined;
    return isRenewable && isTokenError(error) && this.#logIns++ < LOG_INS_MAX;
  }

  async #reopen(error: EtcdError, token: string | null): Promise<void> {
    const { signal, timeoutMs } = this.#options;
    await pause(this.#caller.clock, this.#backoff.nextMs(DELAY_MS_MAX), signal);
    if (isTokenError(error)) {
      await this.#caller.renewToken(token).catch((failure: EtcdError) => {
        // The owner of a stream waits for an unavailable cluster, but not after a timeout.
        throw isRetriable(failure) ? new EtcdError(GrpcCode.Unavailable, failure.message) : failure;
      });
    }
    if (this.#isClosed) return;
    await this.open({ ...this.#options, timeoutMs: timeoutMs && Math.max(1, this.#leftMs()) });
  }

  #close(error: EtcdError | null): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#requests = null;
    this.#listener.onClose(error);
  }
}

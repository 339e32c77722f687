/**
 * The part of a caller that all transports share: it keeps the token, and retries what may be retried.
 *
 * A write whose outcome is unknown is never repeated, because clients that did so lost updates.
 * Retried are a read after Unavailable, any call as long as no byte of it was sent, and a call that
 * the member refused because of its token or because users changed meanwhile.
 */
import {
  EtcdError,
  errAuthOldRevision,
  errCanceled,
  errContextCanceled,
  errContextDeadlineExceeded,
  errNoLeader,
  errNotSupportedForLearner,
  GrpcCode,
  type RpcRow,
} from "../api/index.ts";
import { type Clock, pause } from "../io/index.ts";
import {
  type Caller,
  isTokenError,
  type OpenStream,
  type StreamListener,
  UnsentError,
} from "./caller.ts";
import { mayRepeat } from "./may-repeat.ts";
import type { CallOptions, ClientOptions } from "./options.ts";

const LOG_INS_MAX = 10;
/** Attempts at each endpoint. */
const ROUNDS_MAX = 100;
/** Outcomes by which a member says that it has done nothing, and that others can serve the call. */
export const REFUSALS: readonly string[] = [errNoLeader.message, errNotSupportedForLearner.message];
const ROUND_PAUSE_MS = 25;
const ROUND_PAUSE_MAX_MS = 500;

/** Logs in and gives the token; null while authentication is off. */
export type LogIn = () => Promise<string | null>;

export interface Deadline {
  /** Monotonic milliseconds; Infinity without one. */
  readonly atMs: number;
  readonly signal: AbortSignal | undefined;
}

/** `Sent` and `Received` are the forms that requests and responses have in the transport. */
export abstract class ClusterCaller<Method extends Pick<RpcRow, "path" | "isRead">, Sent, Received>
  implements Caller
{
  readonly clock: Clock;
  #token: string | null;
  #logIn: LogIn | null = null;
  /** Log-in under way, for all calls that need it. */
  #newToken: Promise<string | null> | null = null;

  constructor(options: Pick<ClientOptions, "clock" | "token">) {
    this.clock = options.clock;
    this.#token = options.token ?? null;
  }

  abstract unary<Response>(
    path: string,
    request: unknown,
    options?: CallOptions,
  ): Promise<Response>;
  abstract stream(
    path: string,
    listener: StreamListener,
    options?: CallOptions,
  ): Promise<OpenStream>;
  abstract close(): void;
  protected abstract get endpointCount(): number;
  protected abstract encode(method: Method, request: unknown): Sent;
  protected abstract decode<Response>(method: Method, message: Received): Response;

  /** Sends a request once. The outcome is an `UnsentError` if it certainly has not reached a member. */
  protected abstract attempt(
    method: Method,
    message: Sent,
    options: CallOptions,
    deadline: Deadline,
    attempt: number,
  ): Promise<Received | EtcdError>;

  setLogIn(logIn: LogIn): void {
    this.#logIn = logIn;
  }

  get token(): string | null {
    return this.#token;
  }

  setToken(token: string | null): void {
    this.#token = token;
  }

  /** Calls a method that need not be one of etcd's. */
  async callMethod<Response>(
    method: Method,
    request: unknown,
    options: CallOptions = {},
  ): Promise<Response> {
    const isRepeatable = options.mayRepeat ?? mayRepeat(method, request);
    const message = this.encode(method, request);
    const deadline = this.deadlineOf(options);
    let refusals = 0;
    let mayHaveHappened = false;
    for (let attempt = 0; ; attempt++) {
      const token = this.#token;
      const outcome = await this.attempt(method, message, options, deadline, attempt);
      if (!(outcome instanceof EtcdError)) return this.decode<Response>(method, outcome);
      if (refusals < this.#refusalsMax(outcome, options) && !this.#over(deadline)) {
        // Users who change all the time, or a member that is behind, may refuse the new token, too.
        if (refusals++ > 0) await this.#pause();
        await this.#renewToken(token);
        continue;
      }
      const isRefused = options.awaitsLeader === true && REFUSALS.includes(outcome.message);
      const hadNoEffect = isRefused || outcome instanceof UnsentError;
      mayHaveHappened ||= !hadNoEffect;
      const isUnavailable = outcome.code === GrpcCode.Unavailable;
      const repeat = isRefused || (isUnavailable && (isRepeatable || hadNoEffect));
      const round = (attempt + 1) / Math.max(1, this.endpointCount);
      if (!repeat || round >= ROUNDS_MAX || this.#over(deadline)) {
        const error = this.finalError(outcome, deadline);
        if (mayHaveHappened) throw error;
        throw new UnsentError(error.code, error.message, error.retryMs, outcome.message);
      }
      if (Number.isInteger(round)) await this.#pause(round);
    }
  }

  /** Returns how often a call may be refused because of its user, before that is its outcome. */
  #refusalsMax(outcome: EtcdError, { token }: CallOptions): number {
    if (!isTokenError(outcome) || token !== undefined) return 0;
    if (this.#logIn !== null) return LOG_INS_MAX;
    // The name comes from the certificate, and the next attempt has the present revision.
    const isLate = outcome.message === errAuthOldRevision.message;
    return isLate && this.#token === null ? ROUNDS_MAX : 0;
  }

  async #renewToken(refused: string | null): Promise<void> {
    if (this.#logIn === null || this.#token !== refused) return;
    await this.shareLogIn(this.#logIn);
  }

  /** Logs in once for all calls that were refused with the same token, and sets the new one. */
  protected async shareLogIn(logIn: LogIn): Promise<void> {
    this.#newToken ??= logIn().finally(() => {
      this.#newToken = null;
    });
    this.#token = await this.#newToken;
  }

  protected deadlineOf(options: CallOptions): Deadline {
    const { timeoutMs, signal } = options;
    const atMs =
      timeoutMs === undefined ? Number.POSITIVE_INFINITY : this.clock.monotonicMs() + timeoutMs;
    return { atMs, signal };
  }

  #over(deadline: Deadline): boolean {
    return deadline.signal?.aborted === true || this.clock.monotonicMs() >= deadline.atMs;
  }

  /**
   * A call that waited until its deadline fails with the deadline, whatever the last attempt said.
   */
  protected finalError(error: EtcdError, deadline: Deadline): EtcdError {
    if (error.code === GrpcCode.DeadlineExceeded) return errContextDeadlineExceeded;
    if (deadline.signal?.aborted) return errContextCanceled;
    if (error.code === GrpcCode.Canceled && this.clock.monotonicMs() >= deadline.atMs) {
      return errContextDeadlineExceeded;
    }
    return error === errCanceled ? errContextCanceled : error;
  }

  /** Waits longer after each round over all members. */
  #pause(round = 1): Promise<void> {
    const delayMs = Math.min(ROUND_PAUSE_MS * round, ROUND_PAUSE_MAX_MS);
    return pause(this.clock, delayMs);
  }
}

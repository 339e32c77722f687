/**
 * Makes calls to a cluster: it finds a connection, adds deadline and credentials, and retries what may be
 * retried. The typed services (kv, lease and so on) sit on it.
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
  ProtoError,
  ProtoWriter,
} from "../api/index.ts";
import { type Clock, pause } from "../io/index.ts";
import { Balancer } from "./balancer.ts";
import {
  type Caller,
  type ClientMethod,
  decodeAnswer,
  isTokenError,
  methodOf,
  type OpenStream,
  type StreamListener,
  UnsentError,
} from "./caller.ts";
import type { Connection } from "./connection.ts";
import { type CallListener, GrpcCall } from "./grpc-call.ts";
import { mayRepeat } from "./may-repeat.ts";
import {
  type CallOptions,
  type ClientOptions,
  DIAL_TIMEOUT_DEFAULT_MS,
  KEEPALIVE_TIME_MIN_MS,
  KEEPALIVE_TIMEOUT_DEFAULT_MS,
  RECEIVE_BYTES_MAX_DEFAULT,
  SEND_BYTES_MAX_DEFAULT,
} from "./options.ts";
import { RequestHeads } from "./request-heads.ts";

const LOG_INS_MAX = 10;
/** Attempts at each endpoint. */
const ROUNDS_MAX = 100;
/** Outcomes by which a member says that it has done nothing, and that others can serve the call. */
const REFUSALS: readonly string[] = [errNoLeader.message, errNotSupportedForLearner.message];
const ROUND_PAUSE_MS = 25;
const ROUND_PAUSE_MAX_MS = 500;
const FRAME_PREFIX_BYTES = 5;

/** Logs in and gives the token; null while authentication is off. */
export type LogIn = () => Promise<string | null>;

interface Deadline {
  /** Monotonic milliseconds; Infinity without one. */
  readonly atMs: number;
  readonly signal: AbortSignal | undefined;
}

export class SocketCaller implements Caller {
  readonly clock: Clock;
  readonly #options: ClientOptions;
  readonly #balancer: Balancer;
  readonly #receiveBytesMax: number;
  readonly #sendBytesMax: number;
  readonly #heads = new RequestHeads();
  #token: string | null;
  #logIn: LogIn | null = null;
  /** Log-in under way, for all calls that need it. */
  #newToken: Promise<string | null> | null = null;

  constructor(options: ClientOptions) {
    this.clock = options.clock;
    this.#options = options;
    this.#token = options.token ?? null;
    this.#receiveBytesMax = options.receiveBytesMax ?? RECEIVE_BYTES_MAX_DEFAULT;
    this.#sendBytesMax = options.sendBytesMax ?? SEND_BYTES_MAX_DEFAULT;
    this.#balancer = new Balancer(options.endpoints, {
      clock: options.clock,
      tls: options.tls,
      currentTls: options.currentTls,
      dialTimeoutMs: options.dialTimeoutMs ?? DIAL_TIMEOUT_DEFAULT_MS,
      keepaliveTimeMs: Math.max(KEEPALIVE_TIME_MIN_MS, options.keepaliveTimeMs ?? 0),
      keepaliveTimeoutMs: options.keepaliveTimeoutMs ?? KEEPALIVE_TIMEOUT_DEFAULT_MS,
      onDialFailed: options.onDialFailed,
    });
  }

  setLogIn(logIn: LogIn): void {
    this.#logIn = logIn;
  }

  get token(): string | null {
    return this.#token;
  }

  setToken(token: string | null): void {
    this.#token = token;
  }

  unary<Response>(path: string, request: unknown, options: CallOptions = {}): Promise<Response> {
    return this.callMethod(methodOf(path), request, options);
  }

  /** Calls a method that need not be one of etcd's. */
  async callMethod<Response>(
    method: ClientMethod,
    request: unknown,
    options: CallOptions = {},
  ): Promise<Response> {
    const isRepeatable = options.mayRepeat ?? mayRepeat(method, request);
    const frame = this.#frame(method, request);
    const deadline = this.#deadline(options);
    let refusals = 0;
    let mayHaveHappened = false;
    for (let attempt = 0; ; attempt++) {
      const token = this.#token;
      const outcome = await this.#attempt(method, frame, options, deadline, attempt);
      if (!(outcome instanceof EtcdError)) return decodeAnswer<Response>(method, outcome);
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
      const round = (attempt + 1) / Math.max(1, this.#balancer.endpointCount);
      if (!repeat || round >= ROUNDS_MAX || this.#over(deadline)) {
        const error = this.#final(outcome, deadline);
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

  /** Logs in once for all calls that were refused with the same token. */
  async #renewToken(refused: string | null): Promise<void> {
    if (this.#logIn === null || this.#token !== refused) return;
    this.#newToken ??= this.#logIn().finally(() => {
      this.#newToken = null;
    });
    this.#token = await this.#newToken;
  }

  /** Opens a streaming call; rejects when no connection was to be had. */
  async stream(
    path: string,
    listener: StreamListener,
    options: CallOptions = {},
  ): Promise<OpenStream> {
    const method = methodOf(path);
    const deadline = this.#deadline(options);
    const connection = await this.#pick(deadline).catch((error: EtcdError) => {
      this.#sayFailure(method, 0, error, null);
      throw this.#final(error, deadline);
    });
    let timer: { cancel(): void } | null = null;
    const abort = () => call.cancel();
    const call = this.#open(connection, method, options, deadline, {
      onMessage: (message) => {
        try {
          listener.onMessage(method.decodeResponse(message) as never);
        } catch (error) {
          if (!(error instanceof ProtoError)) throw error;
          call.cancel();
        }
      },
      onClose: (error) => {
        timer?.cancel();
        options.signal?.removeEventListener("abort", abort);
        listener.onClose(error === null ? null : this.#final(error, deadline));
      },
    });
    if (deadline.atMs !== Number.POSITIVE_INFINITY) {
      const delay = Math.max(0, deadline.atMs - this.clock.monotonicMs());
      timer = this.clock.setTimer(delay, () => call.cancel());
    }
    options.signal?.addEventListener("abort", abort);
    return {
      send: (request) => call.send(this.#frame(method, request)),
      endSending: () => call.endSending(),
      cancel: () => call.cancel(),
      pause: () => call.pause(),
      resume: () => call.resume(),
      doubt: () => call.doubt(),
    };
  }

  setEndpoints(names: readonly string[]): void {
    this.#balancer.setEndpoints(names);
  }

  close(): void {
    this.#balancer.close();
  }

  async #attempt(
    method: ClientMethod,
    frame: Uint8Array,
    options: CallOptions,
    deadline: Deadline,
    attempt: number,
  ): Promise<Uint8Array | EtcdError> {
    let connection: Connection | null = null;
    let outcome: Uint8Array | EtcdError;
    try {
      connection = await this.#pick(deadline);
      outcome = await this.#send(connection, method, frame, options, deadline);
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      outcome = new UnsentError(error.code, error.message);
    }
    if (outcome instanceof EtcdError) this.#sayFailure(method, attempt, outcome, connection);
    return outcome;
  }

  #sayFailure(
    { path }: ClientMethod,
    attempt: number,
    { code, message }: EtcdError,
    connection: Connection | null,
  ): void {
    this.#options.onAttemptFailed?.({
      method: path,
      attempt,
      code,
      description: message,
      endpoint: connection?.endpoint.name ?? this.#options.endpoints[0] ?? "",
      peer: connection?.peer ?? null,
    });
  }

  #send(
    connection: Connection,
    method: ClientMethod,
    frame: Uint8Array,
    options: CallOptions,
    deadline: Deadline,
  ): Promise<Uint8Array | EtcdError> {
    return new Promise((resolve) => {
      let answer: Uint8Array | null = null;
      let timer: { cancel(): void } | null = null;
      const abort = () => call.cancel();
      const call = this.#open(connection, method, options, deadline, {
        onMessage(message) {
          answer = message;
        },
        onClose(error) {
          timer?.cancel();
          deadline.signal?.removeEventListener("abort", abort);
          const missing = new EtcdError(GrpcCode.Internal, "the answer carries no message");
          resolve(error ?? answer ?? missing);
        },
      });
      if (deadline.atMs !== Number.POSITIVE_INFINITY) {
        const delay = Math.max(0, deadline.atMs - this.clock.monotonicMs());
        timer = this.clock.setTimer(delay, () => {
          resolve(errContextDeadlineExceeded);
          call.doubt();
          call.cancel();
        });
      }
      deadline.signal?.addEventListener("abort", abort);
      call.sendLast(frame);
    });
  }

  #open(
    connection: Connection,
    method: ClientMethod,
    options: CallOptions,
    deadline: Deadline,
    listener: CallListener,
  ): GrpcCall {
    // The caller may have aborted since the connection was found.
    if (deadline.signal?.aborted) throw errContextCanceled;
    const session = connection.use();
    if (session === null) {
      throw new EtcdError(GrpcCode.Unavailable, "there is no connection available");
    }
    const more: string[] = [];
    if (deadline.atMs !== Number.POSITIVE_INFINITY) {
      const leftMs = Math.max(1, Math.ceil(deadline.atMs - this.clock.monotonicMs()));
      more.push("grpc-timeout", grpcTimeout(leftMs));
    }
    const head = this.#heads.of(connection.endpoint, method.path, options, this.#token);
    const request = { head, more, isBackground: options.isBackground === true };
    return new GrpcCall(session, request, this.#receiveBytesMax, listener);
  }

  #pick(deadline: Deadline): Promise<Connection> {
    if (deadline.signal?.aborted) return Promise.reject(errContextCanceled);
    return this.#balancer.pick(deadline.atMs, deadline.signal);
  }

  #frame(method: ClientMethod, request: unknown): Uint8Array {
    const writer = new ProtoWriter();
    writer.position = FRAME_PREFIX_BYTES;
    method.encodeRequest(writer, request as never);
    const bytes = writer.bytes.subarray(0, writer.position);
    const length = bytes.length - FRAME_PREFIX_BYTES;
    if (length > this.#sendBytesMax) {
      throw new EtcdError(
        GrpcCode.ResourceExhausted,
        `trying to send message larger than max (${length} vs. ${this.#sendBytesMax})`,
      );
    }
    new DataView(bytes.buffer, bytes.byteOffset).setUint32(1, length);
    bytes[0] = 0;
    return bytes;
  }

  #deadline(options: CallOptions): Deadline {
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
  #final(error: EtcdError, deadline: Deadline): EtcdError {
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

/** gRPC allows at most eight digits. */
function grpcTimeout(milliseconds: number): string {
  if (milliseconds < 1e8) return `${milliseconds}m`;
  const seconds = Math.ceil(milliseconds / 1000);
  return seconds < 1e8 ? `${seconds}S` : `${Math.ceil(seconds / 3600)}H`;
}

/**
 * The gRPC server. The listener passes it every stream with gRPC's content type, and it finds the
 * method and creates the call. All connections of a member share one server.
 */
import {
  type CallTracer,
  errUnreadResponses,
  OPEN_POLICY,
  type RejectionObserver,
  type RequestPolicy,
  type SlowCallObserver,
} from "../../api/index.ts";
import { Background, type Clock, ResponsiveClock } from "../../io/index.ts";
import type { ByteAccount, Http2Stream, RequestHead } from "../http2/index.ts";
import type { LargeTransactions } from "../large-transactions.ts";
import type { CallServer } from "./call-core.ts";
import { type CallPlan, planCall, type Refusal } from "./call-plan.ts";
import { GrpcCounters } from "./counters.ts";
import { Deadlines } from "./deadlines.ts";
import type { Inflate } from "./deferred-request.ts";
import { GrpcPeer } from "./grpc-peer.ts";
import { type GrpcMethod, MethodTable } from "./method-table.ts";
import { trailersOnly } from "./status.ts";
import { StreamServerCall } from "./stream-call.ts";
import { UnaryServerCall } from "./unary-call.ts";

export interface GrpcServerOptions {
  readonly clock: Clock;
  readonly methods: readonly GrpcMethod[];
  readonly inflate: Inflate;
  /** Scheduler for decoding large requests. Without it, the server has one of its own. */
  readonly background?: Background;
  readonly policy?: RequestPolicy;
  /** Without it, no transaction waits. */
  readonly largeTransactions?: LargeTransactions;
  /** Largest message: in etcd --max-request-bytes plus 512 KiB. It may change. */
  readonly messageBytesMax?: () => number;
  /** Most bytes of unfinished requests of one connection. */
  readonly partialBytesMax?: number;
  /** Called for every finished call. This reads the clock twice for each. */
  readonly onHandled?: (method: GrpcMethod, code: number, seconds: number) => void;
  readonly tracer?: CallTracer | null;
  readonly slowCalls?: SlowCallObserver;
  readonly rejections?: RejectionObserver;
}

const DEFAULT_MESSAGE_BYTES_MAX = 2_097_152;
const REQUEST_TIMEOUT_MS = 5 * 60_000;
const DEFAULT_PARTIAL_BYTES_MAX = 128 * 1024 * 1024;

export class GrpcServer implements CallServer {
  readonly counters: GrpcCounters;
  readonly deadlines: Deadlines;
  readonly arrivals: Deadlines;
  readonly requestTimeoutMs = REQUEST_TIMEOUT_MS;
  readonly inflate: Inflate;
  readonly background: Background;
  readonly policy: RequestPolicy;
  readonly largeTransactions: LargeTransactions | null;
  readonly onHandled: ((method: GrpcMethod, code: number, seconds: number) => void) | null;
  readonly tracer: CallTracer | null;
  readonly slowCalls: SlowCallObserver | null;
  readonly rejections: RejectionObserver | null;
  readonly #clock: Clock;
  readonly #table: MethodTable;
  readonly #partialBytesMax: number;
  readonly #messageBytesMax: () => number;

  constructor(options: GrpcServerOptions) {
    this.#clock = options.clock;
    this.#table = new MethodTable(options.methods);
    this.counters = new GrpcCounters(options.methods);
    this.deadlines = new Deadlines(options.clock);
    this.arrivals = new Deadlines(ResponsiveClock.of(options.clock));
    this.#messageBytesMax = options.messageBytesMax ?? (() => DEFAULT_MESSAGE_BYTES_MAX);
    this.#partialBytesMax = options.partialBytesMax ?? DEFAULT_PARTIAL_BYTES_MAX;
    this.inflate = options.inflate;
    this.background = options.background ?? new Background(options.clock);
    this.policy = options.policy ?? OPEN_POLICY;
    this.largeTransactions = options.largeTransactions ?? null;
    this.onHandled = options.onHandled ?? null;
    this.tracer = options.tracer ?? null;
    this.slowCalls = options.slowCalls ?? null;
    this.rejections = options.rejections ?? null;
  }

  get messageBytesMax(): number {
    return this.#messageBytesMax();
  }

  nowMs(): number {
    return this.#clock.monotonicMs();
  }

  /**
   * Returns gRPC's state for a new connection. `requests` counts the bytes of its waiting requests.
   */
  peer(
    name: string,
    address: string,
    requests: ByteAccount,
    shutdownHooks?: Set<() => void>,
    isVerified?: boolean,
    localAddress?: string,
  ): GrpcPeer {
    return new GrpcPeer(
      name,
      address,
      requests,
      this.#partialBytesMax,
      shutdownHooks,
      isVerified,
      localAddress,
    );
  }

  /** Serves a request. `peer` is that of the stream's connection. */
  serve(stream: Http2Stream, head: RequestHead, peer: GrpcPeer): void {
    head.memo ??= planCall(head, this.#table, peer);
    const plan = head.memo as CallPlan | Refusal;
    if (plan.kind === "refusal") {
      const { httpStatus, contentType, code, message } = plan;
      stream.sendHeaders(trailersOnly(httpStatus, contentType, code, message), true);
      return;
    }
    if (!stream.connection.answers.allows(0)) {
      this.rejections?.note(plan.entry.method.path, plan.context, errUnreadResponses);
      const { code, message } = errUnreadResponses;
      stream.sendHeaders(trailersOnly(200, plan.contentType, code, message), true);
      return;
    }
    if (plan.entry.method.kind === "unary") {
      stream.consumer = new UnaryServerCall(stream, plan, this, peer);
      return;
    }
    const call = new StreamServerCall(stream, plan, this, peer);
    stream.consumer = call;
    call.start();
  }
}

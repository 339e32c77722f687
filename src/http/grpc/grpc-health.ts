/**
 * Implements grpc.health.v1.Health. A member is always SERVING, even without a leader, as in etcd.
 * Supervisors end a program that says otherwise, and a member must keep waiting for its peers. As
 * in etcd, only the empty service name is known. For others, Check returns NotFound and Watch
 * SERVICE_UNKNOWN.
 */
import {
  type CallContext,
  EtcdError,
  GrpcCode,
  type StreamCall,
  type UnaryCall,
} from "../../api/index.ts";
import {
  decodeHealthRequest,
  encodeHealthList,
  encodeHealthResponse,
  type HealthListInit,
  type HealthRequest,
  type HealthResponseInit,
  ServingStatus,
} from "./generated/messages.ts";
import type { GrpcMethod } from "./method-table.ts";

const SERVICE = "grpc.health.v1.Health";

/** Limits the open streams of a method. */
interface OpenStreams {
  refuse(context: CallContext): EtcdError | null;
  /** Counts a stream until the result is called. */
  add(context: CallContext): () => void;
}

export class GrpcHealth {
  readonly #watches: OpenStreams | undefined;
  readonly #refuse: (context: CallContext) => EtcdError | null;

  /** `refuse` returns why a call is refused, as for other services. */
  constructor(refuse: (context: CallContext) => EtcdError | null, watches?: OpenStreams) {
    this.#watches = watches;
    this.#refuse = refuse;
  }

  /** Returns the rows for the table of methods. */
  methods(): GrpcMethod[] {
    const base = { service: SERVICE, decode: decodeHealthRequest };
    return [
      {
        ...base,
        kind: "unary",
        isRead: true,
        path: `/${SERVICE}/Check`,
        name: "Check",
        encode: encodeHealthResponse,
        handler: (request: HealthRequest, call: UnaryCall<HealthResponseInit>) =>
          this.#check(request, call),
      },
      {
        ...base,
        kind: "unary",
        isRead: true,
        path: `/${SERVICE}/List`,
        name: "List",
        encode: encodeHealthList,
        handler: (_request: HealthRequest, call: UnaryCall<HealthListInit>) => {
          const response = { status: ServingStatus.SERVING };
          if (this.#letIn(call)) call.succeed({ statuses: [{ service: "", response }] });
        },
      },
      {
        ...base,
        kind: "serverStream",
        path: `/${SERVICE}/Watch`,
        name: "Watch",
        encode: encodeHealthResponse,
        handler: (request: HealthRequest, call: StreamCall<HealthResponseInit>) =>
          this.#watch(request, call),
      },
    ];
  }

  #letIn(call: UnaryCall<never> | StreamCall<never>): boolean {
    const refused = this.#refuse(call.context);
    if (refused !== null) call.fail(refused);
    return refused === null;
  }

  #check(request: HealthRequest, call: UnaryCall<HealthResponseInit>): void {
    if (!this.#letIn(call)) return;
    if (request.service !== "") call.fail(new EtcdError(GrpcCode.NotFound, "unknown service"));
    else call.succeed({ status: ServingStatus.SERVING });
  }

  #watch(request: HealthRequest, call: StreamCall<HealthResponseInit>): void {
    if (!this.#letIn(call)) return;
    const refused = this.#watches?.refuse(call.context) ?? null;
    if (refused !== null) {
      call.fail(refused);
      return;
    }
    if (this.#watches !== undefined) call.onAbort(this.#watches.add(call.context));
    const isKnown = request.service === "";
    // The stream stays open until the client leaves.
    call.send({ status: isKnown ? ServingStatus.SERVING : ServingStatus.SERVICE_UNKNOWN });
  }
}

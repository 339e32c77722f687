/** Finds RPCs by path, with their codecs and handlers. A method's `index` numbers its counters. */
import {
  METHODS,
  type MethodHandler,
  type MethodRow,
  type ProtoWriter,
  type RequestStream,
  receivePut,
  receiveTxn,
  type Services,
  type StreamCall,
  type UnaryCall,
} from "../../api/index.ts";
import { assert } from "../../base/assert.ts";

const PUT = "/etcdserverpb.KV/Put";
const TXN = "/etcdserverpb.KV/Txn";

interface MethodBase {
  readonly path: string;
  readonly service: string;
  readonly name: string;
  /** Name of the request in the API's tables; absent for methods of other services. */
  readonly requestType?: string;
  readonly decode: (bytes: Uint8Array, start: number, end: number) => unknown;
  readonly encode: (writer: ProtoWriter, message: never) => void;
}

export interface UnaryMethod extends MethodBase {
  readonly kind: "unary";
  /** True for a method that changes nothing, so that a client may repeat it. */
  readonly isRead: boolean;
  readonly handler: (request: never, call: UnaryCall<never>) => void;
}

export interface ServerStreamMethod extends MethodBase {
  readonly kind: "serverStream";
  readonly handler: (request: never, call: StreamCall<never>) => void;
}

export interface BidiStreamMethod extends MethodBase {
  readonly kind: "bidiStream";
  readonly handler: (requests: RequestStream<never>, call: StreamCall<never>) => void;
}

export type GrpcMethod = UnaryMethod | ServerStreamMethod | BidiStreamMethod;

/** Method in its table. */
export interface TableEntry {
  readonly index: number;
  readonly method: GrpcMethod;
}

export class MethodTable {
  readonly methods: readonly GrpcMethod[];
  readonly #byPath = new Map<string, TableEntry>();
  readonly #services = new Set<string>();

  constructor(methods: readonly GrpcMethod[]) {
    this.methods = methods;
    for (let index = 0; index < methods.length; index++) {
      const method = methods[index]!;
      assert(!this.#byPath.has(method.path), `method ${method.path} is registered twice`);
      this.#byPath.set(method.path, { index, method });
      this.#services.add(method.service);
    }
  }

  find(path: string): TableEntry | undefined {
    return this.#byPath.get(path);
  }

  hasService(service: string): boolean {
    return this.#services.has(service);
  }
}

/** Binds the methods of the API to the services that implement them. */
export function bindMethods(services: Services): GrpcMethod[] {
  const methods = handledMethods((row) => row.bind(services));
  // Most writes go to the log as they were received.
  return methods.map((method) => {
    if (method.path === PUT) return { ...method, decode: receivePut };
    return method.path === TXN ? { ...method, decode: receiveTxn } : method;
  });
}

export function handledMethods(handlerOf: (row: MethodRow) => MethodHandler): GrpcMethod[] {
  return METHODS.map((row) => {
    return {
      kind: row.clientStream ? "bidiStream" : row.serverStream ? "serverStream" : "unary",
      path: row.path,
      service: row.service,
      name: row.name,
      isRead: row.isRead,
      requestType: row.requestType,
      decode: row.decodeRequest,
      encode: row.encodeResponse,
      handler: handlerOf(row),
    } as GrpcMethod;
  });
}

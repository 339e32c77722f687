import type { Rpcs } from "./generated/services.ts";
import type { ProtoWriter } from "./protobuf/writer.ts";
import type { Services } from "./services.ts";

/**
 * Function that serves a method. It gets the request or the stream of requests, and the call to
 * answer.
 */
export type MethodHandler = (request: never, call: never) => void;

/** Name of an RPC, such as DeleteRange. */
export type MethodName = Capitalize<keyof Rpcs>;

/** Description of an RPC, without codecs that would enlarge a bundle. The rows are generated (generated/rpcs.ts). */
export interface RpcRow {
  /** The gRPC path, such as /etcdserverpb.KV/Range. */
  readonly path: string;
  readonly handlerKey: string;
  readonly requestType: string;
  readonly responseType: string;
  readonly clientStream: boolean;
  readonly serverStream: boolean;
  /** True for a unary call that changes nothing, so that a client may repeat it. */
  readonly isRead: boolean;
}

/** An RPC with its codecs and its service. The rows are generated (generated/methods.ts). */
export interface MethodRow extends RpcRow {
  readonly service: string;
  readonly name: MethodName;
  /** Place in `Services`: `services[serviceKey][handlerKey]`. */
  readonly serviceKey: string;
  // The rows have different types. Callers that know the path know the types.
  readonly decodeRequest: (bytes: Uint8Array, start?: number, end?: number) => unknown;
  readonly encodeRequest: (writer: ProtoWriter, message: never) => void;
  readonly decodeResponse: (bytes: Uint8Array, start?: number, end?: number) => unknown;
  readonly encodeResponse: (writer: ProtoWriter, message: never) => void;
  /** Returns the service's method. */
  readonly bind: (services: Services) => MethodHandler;
}

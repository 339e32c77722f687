/** Methods with their protobuf codecs, which the fetch transport does not need. */
import { EtcdError, GrpcCode, METHODS, ProtoError } from "../../api/index.ts";
import { type ClientMethod, methodFinder } from "./caller.ts";

export const methodOf = methodFinder(METHODS);

export function decodeAnswer<Response>(method: ClientMethod, bytes: Uint8Array): Response {
  try {
    return method.decodeResponse(bytes) as Response;
  } catch (error) {
    if (!(error instanceof ProtoError)) throw error;
    throw new EtcdError(
      GrpcCode.Internal,
      `grpc: failed to unmarshal the received message: ${error.message}`,
    );
  }
}

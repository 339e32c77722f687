/**
 * Messages between a client and a member in the same process. They are encoded and decoded on the way: neither side
 * sees later changes of the other, and all fields are set.
 */
import { encoded, type MethodRow } from "../../api/index.ts";
import { concatBytes } from "../../base/bytes.ts";
import { decodeAnswer } from "../calls/protobuf-methods.ts";

/** Encoded response, or a part of one after which `restBytes` follow (see `StreamCall.sendPart`). */
export interface EncodedResponse {
  readonly pieces: readonly Uint8Array[];
  readonly restBytes: number;
  /** The response of a unary call without its records. */
  readonly outline?: object;
}

/** Form in which a caller gets responses: as messages, or each as an EncodedResponse. */
export type ResponseForm = "decoded" | "encoded";

export function wholeRequest(method: MethodRow, request: unknown): unknown {
  return method.decodeRequest(encoded(method.encodeRequest, request as never));
}

export function responseIn(
  form: ResponseForm,
  method: MethodRow,
  response: EncodedResponse,
): unknown {
  return form === "encoded" ? response : decodeAnswer(method, concatBytes(response.pieces));
}

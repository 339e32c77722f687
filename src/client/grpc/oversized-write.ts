/**
 * Finds the outcome of a write whose response exceeds this client's receive limit. The plain error
 * has the code ResourceExhausted, which would say that the member has rejected the write.
 */
import {
  AppliedWriteError,
  decodeResponseHeader,
  EtcdError,
  GrpcCode,
  KV_WRITE_PATHS,
  ProtoError,
  ProtoReader,
  type TxnRequestInit,
} from "../../api/index.ts";
import { onlyReads } from "../calls/may-repeat.ts";
import type { OversizedMessageError } from "./frame-reader.ts";

const HEADER_TAG = 0x0a;
/** Tag of `succeeded` in TxnResponse and of `deleted` in DeleteRangeResponse. Both are omitted if they are zero. */
const RESULT_TAG = 0x10;

export function oversizedWriteError(
  path: string,
  request: unknown,
  error: OversizedMessageError,
): EtcdError {
  const unknown = new EtcdError(
    GrpcCode.DataLoss,
    `the request may have been applied, but its response cannot be received: ${error.message}`,
  );
  const head = KV_WRITE_PATHS.includes(path) ? readHead(error.head) : null;
  if (head === null) return unknown;
  const { revision, hasResult } = head;
  if (!path.endsWith("/Txn")) {
    const hasWritten = hasResult || path.endsWith("/Put");
    return hasWritten ? new AppliedWriteError(revision, undefined, error.message) : error;
  }
  const { success, failure } = request as TxnRequestInit;
  const branch = (hasResult ? success : failure) ?? [];
  if (onlyReads({ success: branch })) return error;
  // Only the rest of the response tells whether a delete or a nested transaction has changed anything.
  const hasPut = branch.some(({ request_put }) => request_put !== undefined);
  return hasPut ? new AppliedWriteError(revision, hasResult, error.message) : unknown;
}

/** Reads the first two fields of a response. Returns null if it does not begin with its header. */
function readHead(head: Uint8Array): { revision: number; hasResult: boolean } | null {
  if (head[0] !== HEADER_TAG) return null;
  const reader = new ProtoReader();
  reader.reset(head, 1);
  try {
    const { revision } = decodeResponseHeader(reader.byteString(head.length));
    return { revision, hasResult: head[reader.position] === RESULT_TAG };
  } catch (error) {
    if (!(error instanceof ProtoError)) throw error;
    return null;
  }
}

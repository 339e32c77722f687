/**
 * Copies requests that have to wait. The bytes of a request are views of a socket's buffer: they
 * are valid only until the handler returns, and each view keeps the whole buffer in memory.
 */
import { type RangeRequest, ReceivedWrite, type TxnRequest } from "../../api/index.ts";
import { copyBytes } from "../../base/bytes.ts";

/** Memory of an object itself, without the bytes that its fields refer to. */
const FIELDS_BYTES = 200;
/** Memory of a waiting call without its request, in bytes. */
export const CALL_BYTES = 8192;

export function keptMessage<Message>(message: Message): Message {
  if (message instanceof ReceivedWrite) return keptMessage(message.decoded()) as Message;
  if (message instanceof Uint8Array) return copyBytes(message) as Message;
  if (Array.isArray(message)) return message.map(keptMessage) as Message;
  if (typeof message !== "object" || message === null) return message;
  const copy = Object.entries(message).map(([name, value]) => [name, keptMessage(value)]);
  return Object.fromEntries(copy) as Message;
}

/**
 * Copies the key and range end in place. Reads need no new object, which saves memory when many
 * wait.
 */
export function keepRange(request: Pick<RangeRequest, "key" | "range_end">): void {
  request.key = copyBytes(request.key);
  if (request.range_end.length > 0) request.range_end = copyBytes(request.range_end);
}

/** Copies the bytes of a read-only transaction in place. */
export function keepReadOnlyTxn({ compare, success, failure }: TxnRequest): void {
  for (const item of compare) {
    keepRange(item);
    if (item.value !== undefined) item.value = copyBytes(item.value);
  }
  for (const { request_range, request_txn } of success.concat(failure)) {
    if (request_range === undefined) keepReadOnlyTxn(request_txn!);
    else keepRange(request_range);
  }
}

/** Returns the approximate memory of a copy of the request. Small fields count as little. */
export function messageBytes(message: unknown): number {
  if (message instanceof Uint8Array) return message.length;
  if (typeof message === "string") return message.length;
  if (message instanceof ReceivedWrite) return FIELDS_BYTES + message.putBytes;
  if (typeof message !== "object" || message === null) return 0;
  let bytes = FIELDS_BYTES;
  for (const value of Object.values(message)) bytes += messageBytes(value);
  return bytes;
}

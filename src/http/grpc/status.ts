/** Encodes the end of a gRPC call: status code and percent-encoded message. */

import {
  APPLIED_REVISION_TRAILER,
  APPLIED_SUCCEEDED_TRAILER,
  AppliedWriteError,
  type EtcdError,
  errorInfo,
  ProtoWriter,
} from "../../api/index.ts";
import { base64Text, utf8 } from "../../base/bytes.ts";
import { goQuote } from "../../base/go-quote.ts";

export const GRPC_CONTENT_TYPE = "application/grpc";

/**
 * Returns the trailers after headers were sent. Clients with a retry policy wait for `retryMs`,
 * unless it is 0.
 */
export function statusTrailers(code: number, message: string, retryMs = 0): string[] {
  const trailers = ["grpc-status", String(code), "grpc-message", percentEncode(message)];
  if (retryMs > 0) trailers.push("grpc-retry-pushback-ms", String(retryMs));
  return trailers;
}

/** Returns a whole answer in one header block. */
export function trailersOnly(
  httpStatus: number,
  contentType: string,
  code: number,
  message: string,
  retryMs = 0,
): string[] {
  const head = [":status", String(httpStatus), "content-type", contentType];
  return head.concat(statusTrailers(code, message, retryMs));
}

/** Returns the trailers with the data of an error, which only an applied write has. */
export function detailTrailers(error: EtcdError): string[] {
  if (!(error instanceof AppliedWriteError)) return [];
  const details = base64Text(encodeStatus(error)).replace(/=+$/, "");
  const trailers = ["grpc-status-details-bin", details];
  trailers.push(APPLIED_REVISION_TRAILER, String(error.revision));
  if (error.succeeded !== undefined)
    trailers.push(APPLIED_SUCCEEDED_TRAILER, String(error.succeeded));
  return trailers;
}

/** Encodes a `google.rpc.Status` whose only detail is an ErrorInfo. */
function encodeStatus(error: AppliedWriteError): Uint8Array {
  const { "@type": type, reason, domain, metadata } = errorInfo(error);
  const info = new ProtoWriter();
  info.stringField(0x0a, reason);
  info.stringField(0x12, domain);
  for (const [name, value] of Object.entries(metadata))
    info.bytesField(0x1a, encodePair(name, utf8(value)));
  const status = new ProtoWriter();
  status.varint32(0x08);
  status.varint32(error.code);
  status.stringField(0x12, error.message);
  status.bytesField(0x1a, encodePair(type, info.finish()));
  return status.finish();
}

/** Encodes an entry of a map or a `google.protobuf.Any`, which have the same fields. */
function encodePair(name: string, value: Uint8Array): Uint8Array {
  const pair = new ProtoWriter();
  pair.stringField(0x0a, name);
  pair.bytesField(0x12, value);
  return pair.finish();
}

const HEX = "0123456789ABCDEF";

/** Encodes grpc-message: the percent sign and bytes outside of printable ASCII become %XX. */
function percentEncode(text: string): string {
  if (/^[ -$&-~]*$/.test(text)) return text;
  let encoded = "";
  for (const byte of utf8(text)) {
    if (byte >= 0x20 && byte <= 0x7e && byte !== 0x25) encoded += String.fromCharCode(byte);
    else encoded += `%${HEX[byte >> 4]}${HEX[byte & 15]}`;
  }
  return encoded;
}

/** Quotes a string like Go's %q. It has a character for each byte. */
export function goQuoteLatin1(text: string): string {
  return goQuote(Buffer.from(text, "latin1"));
}

/** Turns the error of a call into an HTTP answer. */
import { AppliedWriteError, type EtcdError, errorInfo } from "../../api/index.ts";
import { encodeJsonError, encodeJsonErrorLine } from "../../api/json/index.ts";
import { sizedResponse } from "../fetch/sized-response.ts";

/** HTTP status by gRPC code. */
const STATUS_OF_CODE: readonly number[] = [
  200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401,
];
const STATUS_TEXTS: Readonly<Record<number, string>> = {
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  409: "Conflict",
  429: "Too Many Requests",
  500: "Internal Server Error",
  501: "Not Implemented",
  503: "Service Unavailable",
  504: "Gateway Timeout",
};
const UNAUTHENTICATED = 16;

export const JSON_CONTENT_TYPE = "application/json";

export function httpStatus(code: number): number {
  return STATUS_OF_CODE[code] ?? 500;
}

/** Returns the answer to a call that failed before it had a result. */
export function errorResponse(error: EtcdError): Response {
  const headers: Record<string, string> = { "Content-Type": JSON_CONTENT_TYPE };
  if (error.code === UNAUTHENTICATED) headers["WWW-Authenticate"] = error.message;
  if (error.retryMs > 0) headers["Retry-After"] = String(Math.ceil(error.retryMs / 1000));
  const details = error instanceof AppliedWriteError ? [errorInfo(error)] : undefined;
  const body = encodeJsonError(error.code, error.message, details);
  return sizedResponse(body, httpStatus(error.code), headers);
}

/** Returns the line that ends a stream with an error. */
export function errorLine({ code, message }: EtcdError): string {
  const status = httpStatus(code);
  return encodeJsonErrorLine(code, message, status, STATUS_TEXTS[status] ?? "");
}

/** Returns an answer of the gateway itself, where no call was made. */
export function gatewayError(status: number, code: number, message: string): Response {
  return sizedResponse(encodeJsonError(code, message), status, {
    "Content-Type": JSON_CONTENT_TYPE,
  });
}

/** Decides whether OTLP allows a failed export to be retried, and after which delay. */
import { GrpcCode } from "../../api/index.ts";
import type { AttemptFailure } from "../../client/index.ts";
import { decodeRetryInfo, decodeRpcStatus } from "./generated/messages.ts";

const RETRYABLE: ReadonlySet<number> = new Set([
  GrpcCode.Canceled,
  GrpcCode.DeadlineExceeded,
  GrpcCode.Aborted,
  GrpcCode.OutOfRange,
  GrpcCode.Unavailable,
  GrpcCode.DataLoss,
]);

export class ExportError extends Error {
  override name = "ExportError";
  /** Minimum delay of a retry, or null if the request must not be retried. */
  readonly retryMs: number | null;

  constructor({
    code,
    description,
    details,
  }: Pick<AttemptFailure, "code" | "description" | "details">) {
    super(description);
    const requestedMs = requestedDelayMs(details ?? "");
    // An exhausted collector can recover only if it names a delay.
    if (code === GrpcCode.ResourceExhausted) this.retryMs = requestedMs;
    else this.retryMs = RETRYABLE.has(code) ? (requestedMs ?? 0) : null;
  }
}

function requestedDelayMs(details: string): number | null {
  try {
    const status = decodeRpcStatus(Buffer.from(details, "base64"));
    const info = status.details.find(({ typeUrl }) => typeUrl.endsWith("/google.rpc.RetryInfo"));
    if (info === undefined) return null;
    const { seconds = 0, nanos = 0 } = decodeRetryInfo(info.value).retryDelay ?? {};
    return seconds * 1000 + nanos / 1e6;
  } catch {
    // Malformed details count as none.
    return null;
  }
}

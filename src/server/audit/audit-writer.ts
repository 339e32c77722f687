/**
 * Writes the lines of the audit log in batches: after 10 ms, when there are many, and when the
 * member ends, also by a fault. Lines are lost only if the process is killed or the machine fails.
 * If lines cannot be written, the member's own log reports their number.
 */
import {
  AppliedWriteError,
  type EtcdError,
  errCorrupt,
  errNoLeader,
  errUnhealthy,
  GRPC_CODE_NAMES,
  GrpcCode,
} from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { logTime } from "../../base/log-time.ts";
import type { Clock, Logger, Timer } from "../../io/index.ts";
import { quoted } from "../methods/audit-subjects.ts";

export interface AuditWriterParts {
  /** Takes whole lines. Throws when they cannot be written. */
  readonly write: (lines: Uint8Array) => void;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the time of the reply that is being given, or null at other times. */
  readonly replyMs: () => number | null;
}

const BATCH_WAIT_MS = 10;
/**
 * Lines are written early once they have this many characters. That is more than a busy member
 * produces in 10 ms; shorter writes would cost more for each line.
 */
const BATCH_CHARACTERS = 1 << 17;

/** Codes of errors that can end the wait for a proposal, which may still be applied. */
const INTERRUPTION_CODES: readonly number[] = [
  GrpcCode.Canceled,
  GrpcCode.DeadlineExceeded,
  GrpcCode.Unavailable,
  GrpcCode.DataLoss,
];
/** Errors with these codes that are only returned for requests that had no effect. */
const REJECTIONS: readonly EtcdError[] = [errNoLeader, errUnhealthy, errCorrupt];

export class AuditWriter {
  readonly #parts: AuditWriterParts;
  #lines = "";
  #count = 0;
  #timer: Timer | null = null;
  /** Wall-clock time minus monotonic time. */
  #wallAheadMs = 0;
  #wallMs = Number.NaN;
  /** Formatted time of the newest line, which many lines share. */
  #time = "";

  constructor(parts: AuditWriterParts) {
    this.#parts = parts;
  }

  /**
   * Adds the line of a call that ends now. `fields` begins with the method's name and describes the
   * call.
   */
  add(fields: string, startMs: number, revision: number, error: EtcdError | null): void {
    const endMs = this.#nowMs();
    const revisionField = revision === 0 ? "" : `,"revision":${revision}`;
    const result = error === null ? `,"result":"OK"` : errorFields(error);
    // The end is the time of the current reply, which may be earlier than the start of a call made
    // during it.
    const took = Math.max(0, endMs - startMs).toFixed(3);
    const what = `${fields}${revisionField}${result},"took_ms":${took}`;
    this.#lines += `{"ts":"${this.#timeOf(endMs)}","method":${what}}\n`;
    this.#count++;
    if (this.#lines.length >= BATCH_CHARACTERS) this.flush();
  }

  flush(): void {
    if (this.#count === 0) return;
    const { write, logger } = this.#parts;
    try {
      write(utf8(this.#lines));
    } catch (error) {
      logger.error("failed to write to the audit log", { lines: this.#count, error });
    }
    this.#lines = "";
    this.#count = 0;
  }

  #nowMs(): number {
    const { clock, replyMs } = this.#parts;
    if (this.#timer === null) {
      this.#timer = clock.setTimer(BATCH_WAIT_MS, () => {
        this.#timer = null;
        this.flush();
      });
      this.#wallAheadMs = clock.wallMs() - clock.monotonicMs();
    }
    return replyMs() ?? clock.monotonicMs();
  }

  #timeOf(endMs: number): string {
    const wallMs = Math.floor(endMs + this.#wallAheadMs);
    if (wallMs !== this.#wallMs) {
      this.#wallMs = wallMs;
      this.#time = logTime(wallMs);
    }
    return this.#time;
  }
}

/** Returns whether a request that has failed with this error may still be applied. */
export function isOutcomeUnknown(error: EtcdError): boolean {
  return INTERRUPTION_CODES.includes(error.code) && !REJECTIONS.includes(error);
}

/** A write whose response failed has a revision and a result of its own, because it changed the store. */
function errorFields(error: EtcdError): string {
  const text = `"error":${quoted(error.message)}`;
  if (error instanceof AppliedWriteError) {
    return `,"revision":${error.revision},"result":"Applied",${text}`;
  }
  const outcome = isOutcomeUnknown(error) ? `,"outcome":"unknown"` : "";
  return `,"result":"${GRPC_CODE_NAMES[error.code]}",${text}${outcome}`;
}

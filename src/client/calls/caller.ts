/**
 * Interface through which all typed services make their calls. `ClusterCaller` implements it for clusters,
 * `MemberCaller` for a member in the same process.
 */
import {
  AppliedWriteError,
  EtcdError,
  errAuthOldRevision,
  errCompacted,
  errInvalidAuthToken,
  errNotSupportedForLearner,
  errUserEmpty,
  GrpcCode,
  type MethodRow,
  RPCS,
  type RpcRow,
} from "../../api/index.ts";
import { BUCKET_UNAVAILABLE } from "../../base/embedding-messages.ts";
import type { Clock } from "../../io/index.ts";
import type { CallOptions } from "./options.ts";

/** What a client has learned about its cluster. A watch that starts late continues from it. */
export interface Observed {
  /** Latest revision in any response, or 0. */
  revision: number;
  /** Monotonic time until which no member was reachable; Infinity while that lasts. */
  outageEndMs: number;
  /** Generation of the embedded store that `revision` belongs to. See `EmbeddedLink`. */
  generation: number;
  isBeforeLogIn?: () => boolean;
  /** See `EmbeddedLink`. */
  takeoverEndMs?: (() => number) | undefined;
  isSharedBucket?: (() => boolean) | undefined;
  noteMessage?: ((bytes: number) => number | undefined) | undefined;
}

export interface Caller {
  readonly clock: Clock;
  /** Absent for a member in the same process. */
  readonly observed?: Observed | undefined;
  /** Makes a call with one answer. Rejects with an `EtcdError`. */
  unary<Response>(path: string, request: unknown, options?: CallOptions): Promise<Response>;
  /** Opens a call with streams; rejects if that is not possible. */
  stream(path: string, listener: StreamListener, options?: CallOptions): Promise<OpenStream>;
  /** Ends all calls. */
  close(): void;
}

export interface StreamListener {
  /** Receives a decoded message. The type belongs to the method. */
  onMessage(message: never): void;
  /** Called once and last, with null after a success. */
  onClose(error: EtcdError | null): void;
}

export interface OpenStream {
  send(request: unknown): boolean;
  endSending(): void;
  cancel(): void;
  pause(): void;
  resume(): void;
  /** Checks the connection, because an answer is overdue. */
  doubt?(): void;
}

/** The call failed before anything of it was sent, so it certainly had no effect. */
export class UnsentError extends EtcdError {
  /** Outcome of the last attempt, which says more than the error of a deadline. */
  readonly lastOutcome: string;

  constructor(code: number, message: string, retryMs = 0, lastOutcome = message) {
    super(code, message, retryMs);
    this.lastOutcome = lastOutcome;
  }
}

/** A retry under an idempotency key was not sent, because the chosen endpoint might apply it again. */
export const errUnsafeRetry = new UnsentError(
  GrpcCode.Unavailable,
  "the response to the write was lost, and the write cannot be retried safely",
);

/** A request was not sent, because its revisions belong to a store that has been replaced. */
export const errStoreReplaced = new UnsentError(
  GrpcCode.OutOfRange,
  "the directory was replaced by another store, which lacks the earlier revisions",
);

/** Returns the clock for what the cluster measures too, such as leases. It includes the pauses of this program. */
export function realTimeOf({ clock }: Pick<Caller, "clock">): Clock {
  return (clock as { realTime?: Clock }).realTime ?? clock;
}

/** The error of a write's last attempt. Whatever it says, an earlier attempt may have been applied. */
export class InDoubtError extends EtcdError {}

/** Returns the error to report if an earlier attempt of the same write may have been applied. */
export function inDoubt(error: EtcdError): EtcdError {
  const { code, message, retryMs } = error;
  // These errors do not deny the write, and callers recognize them by their class or identity.
  const isAborted = code === GrpcCode.Canceled || code === GrpcCode.DeadlineExceeded;
  const isKept = isAborted ? !(error instanceof UnsentError) : error instanceof AppliedWriteError;
  return isKept ? error : new InDoubtError(code, message, retryMs);
}

/** A watch asked for history that is gone. */
export class CompactedHistoryError extends EtcdError {
  readonly oldestRevision: number;

  constructor(oldestRevision: number) {
    super(errCompacted.code, errCompacted.message);
    this.oldestRevision = oldestRevision;
  }
}

const TOKEN_REFUSALS: readonly string[] = [
  errInvalidAuthToken.message,
  errAuthOldRevision.message,
  errUserEmpty.message,
  // Maintenance calls of a real etcd give the same errors in its internal words.
  "auth: invalid auth token",
  "auth: revision in header is old",
  "auth: user name is empty",
];

/** Whether the call had no token that counts, perhaps because users were switched on since the last log-in. */
export function isTokenError({ message }: Pick<EtcdError, "message">): boolean {
  return TOKEN_REFUSALS.includes(message);
}

/** Whether the takeover of a bucket has failed after its own retries, so that ordinary calls must not wait again. */
export function isBucketOutage(message: string): boolean {
  return message.endsWith(BUCKET_UNAVAILABLE);
}

/** The client was closed. */
export class ClosedError extends EtcdError {
  constructor() {
    super(GrpcCode.Canceled, "grpc: the client connection is closing");
  }
}

/**
 * Whether another member, or the same one later, may serve a call that ended with this error. Members that stop
 * cancel their streams. A call that was canceled before it was sent was canceled on this side.
 */
export function isTemporary(error: EtcdError): boolean {
  const { code, message } = error;
  if (code === GrpcCode.Canceled)
    return !(error instanceof ClosedError || error instanceof UnsentError);
  const isOfLearner = message === errNotSupportedForLearner.message;
  return isOfLearner || code === GrpcCode.Unavailable || code === GrpcCode.Internal;
}

/** Facts about a method that a client needs. */
export type ClientMethod = Pick<MethodRow, "path" | "isRead" | "encodeRequest" | "decodeResponse">;

/** Returns a function that finds the row of a method by its path. */
export function methodFinder<Row extends RpcRow>(rows: readonly Row[]): (path: string) => Row {
  const byPath = new Map(rows.map((row) => [row.path, row]));
  return (path) => {
    const row = byPath.get(path);
    if (row === undefined) throw new EtcdError(GrpcCode.Unimplemented, `unknown method ${path}`);
    return row;
  };
}

export const rpcOf = methodFinder(RPCS);

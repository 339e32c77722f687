/** Requests and errors of the calls for the past, which only members of cairn have. */
import {
  EtcdError,
  errCompacted,
  GrpcCode,
  type RevisionAtRequestInit,
  type RevisionAtResponse,
} from "../../api/index.ts";

/**
 * Asks for the newest revision at a time. Times of writes are whole seconds, so changes in the second of that
 * time are left out: a deletion right after it must not count.
 */
export function revisionAtRequest(wallMs: number, serializable = false): RevisionAtRequestInit {
  return { second: Math.floor(wallMs / 1000), serializable };
}

/** Returns the reason why a time has no revision. */
export function historyProblem({ known_from }: RevisionAtResponse): EtcdError {
  if (known_from === 0) return errCompacted;
  const since = new Date(known_from * 1000).toISOString().replace(".000", "");
  const text = `etcdserver: write timestamps are only available since ${since}; specify a revision instead`;
  return new EtcdError(GrpcCode.FailedPrecondition, text);
}

/** Files and HTTP requests for credentials, and the errors of the vendors' credential libraries. */
import { existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { fileErrorText } from "../../../base/file-error-text.ts";
import { ObjectStoreError, UNREACHABLE } from "../../object-store.ts";
import { isTransientStatus, UNREACHABLE_CODES } from "./http.ts";

const TIMEOUT_MS = 5000;
/** A local agent refuses connections while it starts, and a `credential_process` does not say why it has failed. */
const INTERRUPTED =
  /time(d )?out|refused|ECONNRESET|EPIPE|connection was closed|hang up|aborted|Command failed/i;
/** STS reports these with the status 400. */
const TRANSIENT_NAMES =
  /^(Throttl|RequestLimitExceeded|IDPCommunicationError|InvalidIdentityToken)/;

/**
 * Returns null if there is no such file. The libraries treat a file that they cannot read as missing, and would go on
 * to another identity. A default location is also skipped if the home directory is not accessible, as in a sandbox.
 */
export function readCredentialFile(path: string, isDefault: boolean): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return null;
    if (isDefault && !existsSync(dirname(path))) return null;
    throw new ObjectStoreError(fileErrorText("open", path, error));
  }
}

/**
 * Sends a request to a token service. Metadata services and container endpoints are local to the
 * machine and use plain HTTP, so only HTTPS requests follow the proxy variables.
 */
export function fetchCredentials(url: string | URL, init: RequestInit): Promise<Response> {
  return fetch(url, {
    method: init.method ?? "GET",
    headers: init.headers ?? {},
    body: init.body ?? null,
    redirect: "manual",
    signal: AbortSignal.timeout(TIMEOUT_MS),
    // These requests are so rare that a NAT may have dropped a pooled connection.
    keepalive: false,
    ...(new URL(url).protocol === "http:" && { proxy: false }),
  });
}

/** The libraries report the HTTP status in different fields. */
interface LibraryError extends Error {
  readonly code?: unknown;
  readonly status?: number;
  readonly statusCode?: number;
  readonly $metadata?: { readonly httpStatusCode?: number; readonly clockSkewCorrected?: true };
}

/**
 * Converts an error of a credential source. `context` says which source has failed. `retriedStatuses` are those that
 * only this source uses for transient errors, with the time for which they may last if that is longer than usual.
 */
export function credentialError(
  context: string,
  cause: unknown,
  retriedStatuses: Readonly<Record<number, number>> = {},
): ObjectStoreError {
  const error = cause as LibraryError;
  if (error.code === "ERR_MODULE_NOT_FOUND") {
    return new ObjectStoreError(
      `${context}: the credential library is not installed; run "npm install"`,
    );
  }
  const name = error.$metadata === undefined ? "" : error.name;
  const reason = String(error.message).replace(/\s+/g, " ").slice(0, 500);
  const given = error.$metadata?.httpStatusCode ?? error.statusCode ?? error.status;
  // The library for AWS's container endpoint has the status only in its message.
  const status = given ?? Number(/responded with status: (\d+)/.exec(reason)?.[1] ?? 0);
  const message = `${context}: ${[given, name, reason].filter(Boolean).join(" ")}`;
  const text = `${error.code} ${error.name} ${reason}`;
  const isInterrupted = status < 300 && INTERRUPTED.test(text);
  if (status === 0 && !isInterrupted && UNREACHABLE_CODES.test(text)) {
    return new ObjectStoreError(message, { code: UNREACHABLE, isTransient: true });
  }
  const isTransient =
    isInterrupted ||
    isTransientStatus(status) ||
    status in retriedStatuses ||
    TRANSIENT_NAMES.test(name) ||
    error.$metadata?.clockSkewCorrected === true;
  const retryMs = retriedStatuses[status] ?? 0;
  return new ObjectStoreError(message, {
    status,
    code: "CredentialsUnavailable",
    isTransient,
    retryMs,
  });
}

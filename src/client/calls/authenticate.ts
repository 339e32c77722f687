/** Logs in with the user and password of a client. */
import {
  type AuthenticateResponse,
  EtcdError,
  errAuthNotEnabled,
  GrpcCode,
} from "../../api/index.ts";
import { warnOnce } from "../public/arguments.ts";
import { type Caller, InDoubtError, UnsentError } from "./caller.ts";
import { type ClientOptions, DIAL_TIMEOUT_DEFAULT_MS } from "./options.ts";

/** Returns the token, or null while authentication is off. */
export async function authenticate(
  caller: Pick<Caller, "unary">,
  options: ClientOptions,
): Promise<string | null> {
  const { user = "", dialTimeoutMs = DIAL_TIMEOUT_DEFAULT_MS } = options;
  const password = passwordOf(options);
  try {
    const { token } = await caller.unary<AuthenticateResponse>(
      "/etcdserverpb.Auth/Authenticate",
      { name: user, password },
      // If a member fails during the login, another one can do it.
      { timeoutMs: dialTimeoutMs || undefined, mayRepeat: options.endpoints.length > 1 },
    );
    return token;
  } catch (error) {
    if (error instanceof EtcdError && error.message === errAuthNotEnabled.message) return null;
    // An earlier attempt to log in says nothing about the write that is waiting for the token.
    throw error instanceof InDoubtError
      ? new UnsentError(error.code, error.message, error.retryMs)
      : error;
  }
}

function passwordOf(options: ClientOptions): string {
  try {
    return options.currentPassword?.() ?? options.password ?? "";
  } catch (error) {
    // A password file can be unreadable for a moment, which must not end leases and watches.
    const message = `failed to get the password: ${(error as Error).message}`;
    warnOnce(message);
    throw new UnsentError(GrpcCode.Unavailable, message);
  }
}

/**
 * Identifies the sender of a request by a password, a token or the certificate of the connection. All calls of the
 * request share one `Login`, so they depend on the user's password and permissions, but not on the life of a token.
 */
import {
  type CallContext,
  EtcdError,
  errAuthFailed,
  errAuthNotEnabled,
  errAuthOldRevision,
  errInvalidAuthToken,
  errNoPasswordUser,
  errRequestTooManyRequests,
  errUserEmpty,
  errUsersKeepChanging,
  errVerifyOnlyKey,
  type Login,
  type RequestPolicy,
  type VerifiedUser,
} from "../../api/index.ts";
import { base64Bytes, base64Text, utf8, utf8Text } from "../../base/bytes.ts";
import { BROWSER_PASSWORD, isFromBrowser } from "../browser.ts";
import type { ConnectionInfo } from "../fetch/fetch-handler.ts";
import { tokenOf } from "../json/index.ts";
import { Refusal } from "./answers.ts";
import { type MemberCallParts, pacedClient, RequestCalls } from "./member-calls.ts";

/** Maximum number of verified passwords that are remembered. */
const VERIFIED_MAX = 1000;
/** Maximum number of logins for one request. A login is repeated if users change while it is answered. */
const LOGINS_MAX = 10;
const BASIC = /^Basic +([A-Za-z0-9+/=]+)$/i;
/** Challenges, each with the error for a request without credentials. Some programs send a password only after one. */
const FOR_PROGRAMS = [
  'Basic realm="cairn", charset="UTF-8"',
  "a user name and password are required",
] as const;
const FOR_BROWSERS = [
  'Bearer realm="cairn"',
  "a browser must send a token; enter a user and a password on the page /api, or use /console",
] as const;
const UNKNOWN_CALLER: readonly EtcdError[] = [
  errInvalidAuthToken,
  errAuthOldRevision,
  errAuthFailed,
  errNoPasswordUser,
  errUserEmpty,
  errVerifyOnlyKey,
];

interface UsersParts extends MemberCallParts {
  readonly policy: RequestPolicy;
}

export class Users {
  readonly #parts: UsersParts;
  /** Users by a digest of their name and password, oldest first. An entry is valid until the password changes. */
  readonly #verified = new Map<string, VerifiedUser>();

  constructor(parts: UsersParts) {
    this.#parts = parts;
  }

  /** Calls `act` with the context for the calls of a request. */
  async serve<Result>(
    request: Request,
    info: ConnectionInfo,
    act: (context: CallContext, calls: RequestCalls) => Promise<Result>,
  ): Promise<Result> {
    const given = tokenOf(request.headers) ?? "";
    const credentials = BASIC.exec(given)?.[1];
    const calls = new RequestCalls(this.#parts);
    let context: CallContext | undefined;
    try {
      context =
        credentials === undefined
          ? contextOf(info, given || null, { user: null })
          : contextOf(info, null, { user: await this.#verify(info, credentials, request) });
      return await act(context, calls);
    } catch (error) {
      if (context !== undefined && error instanceof EtcdError)
        calls.reportFailure(routeOf(request), context, error);
      if (!UNKNOWN_CALLER.includes(error as EtcdError)) throw error;
      const [challenge, required] = isFromBrowser(request.headers) ? FOR_BROWSERS : FOR_PROGRAMS;
      const lacksLogin = error === errUserEmpty || given === BROWSER_PASSWORD;
      const text = lacksLogin ? required : `${error}`.replace("etcdserver: ", "");
      throw new Refusal(401, text, { "WWW-Authenticate": challenge });
    }
  }

  /** Returns null while authentication is off. */
  async #verify(
    info: ConnectionInfo,
    credentials: string,
    request: Request,
  ): Promise<VerifiedUser | null> {
    const digest = await digestOf(credentials);
    const known = this.#verified.get(digest);
    if (known !== undefined) {
      const context = contextOf(info, null, { user: known });
      if (this.#parts.policy.refuseAnonymous(context) === null) return known;
      this.#verified.delete(digest);
    }
    const user = await this.#logIn(info, credentials, request);
    if (user !== null) this.#verified.set(digest, user);
    if (this.#verified.size > VERIFIED_MAX) {
      this.#verified.delete(this.#verified.keys().next().value!);
    }
    return user;
  }

  /** Logs in like any other client, with the same limits and audit line. The token only serves to begin the login. */
  async #logIn(
    info: ConnectionInfo,
    credentials: string,
    request: Request,
  ): Promise<VerifiedUser | null> {
    const { signal } = request;
    const [, name, password] = /^([^:]*):(.*)$/s.exec(utf8Text(base64Bytes(credentials))) ?? [];
    const calls = new RequestCalls(this.#parts);
    const anonymous = contextOf(info, null, undefined);
    if (name === undefined) {
      calls.reportFailure(routeOf(request), anonymous, errAuthFailed);
      throw errAuthFailed;
    }
    const { auth } = pacedClient(calls, anonymous);
    const login: Login = { user: null };
    try {
      for (let logins = 0; logins < LOGINS_MAX && login.user === null; logins++) {
        const { token } = await auth.authenticate({ name, password }, { signal });
        this.#parts.policy.refuseAnonymous(contextOf(info, token, login));
      }
    } catch (error) {
      if (error === errAuthNotEnabled) return null;
      const { code, message } = errRequestTooManyRequests;
      if (!(error instanceof EtcdError) || error.code !== code || error.message !== message)
        throw error;
      throw new Refusal(429, "too many requests to log in; retry later", { "Retry-After": "10" });
    }
    if (login.user !== null) return login.user;
    calls.reportFailure(routeOf(request), anonymous, errUsersKeepChanging);
    throw errUsersKeepChanging;
  }
}

function routeOf({ method, url }: Request): string {
  return `${method} ${new URL(url).pathname}`;
}

function contextOf(
  { peerName, peerAddress, shutdownHooks }: ConnectionInfo,
  token: string | null,
  login: Login | undefined,
): CallContext {
  return {
    token,
    login,
    requireLeader: false,
    clientApiVersion: "unknown",
    peerName,
    viaGateway: false,
    peerAddress,
    deadlineMs: Number.POSITIVE_INFINITY,
    span: null,
    shutdownHooks,
  };
}

async function digestOf(text: string): Promise<string> {
  return base64Text(
    new Uint8Array(await crypto.subtle.digest("SHA-256", new Uint8Array(utf8(text)))),
  );
}

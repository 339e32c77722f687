/**
 * Makes the client that acts for the sender of a request: by a token, by a user and password, or by the certificate of
 * the connection. Checking a password is slow on purpose, so the token that it gives is kept.
 */
import {
  type CallContext,
  type EtcdError,
  errAuthFailed,
  errAuthNotEnabled,
  errAuthOldRevision,
  errInvalidAuthToken,
  errNoPasswordUser,
  errUserEmpty,
} from "../../api/index.ts";
import { base64Bytes, base64Text, utf8, utf8Text } from "../../base/bytes.ts";
import type { EtcdClient } from "../../client/index.ts";
import { bareToken } from "../bare-token.ts";
import type { ConnectionInfo } from "../fetch/fetch-handler.ts";
import { Refusal } from "./answers.ts";
import { type MemberCallParts, pacedClient } from "./member-calls.ts";

/** Users whose tokens are kept. */
const TOKENS_MAX = 1000;
const BASIC = /^Basic +([A-Za-z0-9+/=]+)$/i;
const OLD_TOKEN: readonly EtcdError[] = [errInvalidAuthToken, errAuthOldRevision];
const UNKNOWN_CALLER: readonly EtcdError[] = [
  ...OLD_TOKEN,
  errAuthFailed,
  errNoPasswordUser,
  errUserEmpty,
];

export class Users {
  readonly #parts: MemberCallParts;
  /** Tokens by a hash of user and password, the longest kept first. */
  readonly #tokens = new Map<string, string>();

  constructor(parts: MemberCallParts) {
    this.#parts = parts;
  }

  /** Calls `act` with a client for the request, a second time if the kept token has become too old. */
  async serve<Result>(
    request: Request,
    info: ConnectionInfo,
    act: (client: EtcdClient, context: CallContext) => Promise<Result>,
    idempotency: Pick<CallContext, "idempotencyKey" | "attemptsFor"> = {},
  ): Promise<Result> {
    const actWith = (token: string | null) => {
      const context = { ...contextOf(info, token), ...idempotency };
      return act(this.#client(context), context);
    };
    const given = request.headers.get("authorization") ?? "";
    const password = BASIC.exec(given)?.[1];
    try {
      if (password === undefined) return await actWith(bareToken(given) || null);
      const hash = await hashOf(password);
      const kept = this.#tokens.get(hash);
      if (kept !== undefined) {
        try {
          return await actWith(kept);
        } catch (error) {
          if (!OLD_TOKEN.includes(error as EtcdError)) throw error;
          this.#tokens.delete(hash);
        }
      }
      return await actWith(await this.#logIn(info, password, hash));
    } catch (error) {
      if (!UNKNOWN_CALLER.includes(error as EtcdError)) throw error;
      const text = error === errUserEmpty ? "a user name and password are required" : `${error}`;
      throw new Refusal(401, text.replace("etcdserver: ", ""), {
        "WWW-Authenticate": 'Basic realm="cairn", charset="UTF-8"',
      });
    }
  }

  #client(context: CallContext): EtcdClient {
    return pacedClient(this.#parts, context);
  }

  /** Returns null while authentication is off. */
  async #logIn(info: ConnectionInfo, given: string, hash: string): Promise<string | null> {
    const [, name, password] = /^([^:]*):(.*)$/s.exec(utf8Text(base64Bytes(given))) ?? [];
    if (name === undefined) throw errAuthFailed;
    try {
      const { token } = await this.#client(contextOf(info, null)).auth.authenticate({
        name,
        password,
      });
      this.#tokens.set(hash, token);
      if (this.#tokens.size > TOKENS_MAX) this.#tokens.delete(this.#tokens.keys().next().value!);
      return token;
    } catch (error) {
      if (error === errAuthNotEnabled) return null;
      throw error;
    }
  }
}

function contextOf(
  { peerName, peerAddress, shutdownHooks }: ConnectionInfo,
  token: string | null,
): CallContext {
  return {
    token,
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

async function hashOf(text: string): Promise<string> {
  return base64Text(
    new Uint8Array(await crypto.subtle.digest("SHA-256", new Uint8Array(utf8(text)))),
  );
}

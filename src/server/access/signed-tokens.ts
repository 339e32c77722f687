/**
 * Makes and reads the tokens of `--auth-token=jwt` (RFC 7519). A token names its user in etcd's
 * claims: username, revision and exp. So members need not share tokens, and tokens stay valid after
 * a restart. After any change of users or roles its revision is too old, and the client has to log
 * in again. A restore takes that revision back, so a further claim ties the token to the password.
 */
import * as z from "zod/mini";
import { type EtcdError, errVerifyOnlyKey } from "../../api/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { crc32c } from "../../base/crc32c.ts";
import type { Clock, TokenSigner } from "../../io/index.ts";
import type { Identity } from "../../state/auth/index.ts";
import type { TokenProvider } from "./token-provider.ts";

/** Returns the hash of a user's password; undefined if there is no such user. */
export type PasswordHashOf = (userName: string) => Uint8Array | undefined;

interface Verdict {
  readonly claimed: Identity;
  /** Checksum of the password's salted hash; undefined in the tokens of other programs. */
  readonly credential: number | undefined;
  /** Identity at the auth revision `checkedRevision`. */
  identity: Identity;
  checkedRevision: number;
  /** Seconds since 1970; Infinity for a token that never expires. */
  readonly expires: number;
  readonly verifiedMs: number;
}

const HEAD = z.object({ alg: z.string() });

/**
 * Other programs may issue tokens too, and the log cannot carry a revision below 0. The claim `iat` is
 * ignored, because the issuer's clock may be ahead.
 */
const CLAIMS = z.object({
  username: z.string().check(z.minLength(1)),
  revision: z.int().check(z.nonnegative()),
  exp: z._default(z.number(), Number.POSITIVE_INFINITY),
  nbf: z._default(z.number(), 0),
  cairn_credential: z.optional(z.number()),
});

/**
 * How long a verified token is trusted before its signature is checked again. Tokens of a removed
 * key end after this time.
 */
const VERDICT_MS = 60_000;
const VERDICTS_MAX = 10_000;
/**
 * Longest token in characters: a signature by an RSA key of 16,384 bits, with room for the claims.
 */
const TOKEN_CHARS_MAX = 4096;

export class SignedTokens implements TokenProvider {
  readonly shared = null;
  readonly #signer: TokenSigner;
  readonly #clock: Clock;
  readonly #ttlMs: number;
  readonly #passwordHashOf: PasswordHashOf;
  readonly #verdicts = new Map<string, Verdict>();

  constructor(signer: TokenSigner, clock: Clock, ttlMs: number, passwordHashOf: PasswordHashOf) {
    this.#passwordHashOf = passwordHashOf;
    this.#signer = signer;
    this.#clock = clock;
    this.#ttlMs = ttlMs;
  }

  create(identity: Identity, done: (token: string | EtcdError) => void): void {
    const { userName, authRevision } = identity;
    const exp = Math.floor((this.#clock.wallMs() + this.#ttlMs) / 1000);
    const head = encodePart({ alg: this.#signer.method, typ: "JWT" });
    const claims = encodePart({
      exp,
      revision: authRevision,
      username: userName,
      cairn_credential: this.#credentialOf(userName),
    });
    const signed = `${head}.${claims}`;
    this.#signer.sign(utf8(signed), (signature) =>
      done(signature === null ? errVerifyOnlyKey : `${signed}.${base64Url(signature)}`),
    );
  }

  identityOf(token: string, authRevision: number): Identity | null {
    const verdict = this.#knownVerdict(token) ?? this.#verify(token);
    if (verdict === null || verdict.expires <= this.#clock.wallMs() / 1000) return null;
    if (verdict.checkedRevision !== authRevision) {
      const { claimed, credential } = verdict;
      // A member that is behind may not know the user yet. The log decides then.
      const current = this.#credentialOf(claimed.userName) ?? credential;
      const isOutdated = credential !== undefined && credential !== current;
      verdict.identity = isOutdated ? { ...claimed, authRevision: 0 } : claimed;
      verdict.checkedRevision = authRevision;
    }
    return verdict.identity;
  }

  isRevoked(token: string, authRevision: number): boolean {
    const verdict = this.#knownVerdict(token) ?? this.#verify(token);
    if (verdict === null) return true;
    const { claimed, credential } = verdict;
    // The tokens of other programs only show whether anything has changed.
    if (credential === undefined) return claimed.authRevision < authRevision;
    const current = this.#credentialOf(claimed.userName);
    // A member that is behind may not know the user yet.
    return current === undefined ? claimed.authRevision <= authRevision : current !== credential;
  }

  #credentialOf(userName: string): number | undefined {
    const hash = this.#passwordHashOf(userName);
    return hash === undefined ? undefined : crc32c(hash);
  }

  #knownVerdict(token: string): Verdict | null {
    const known = this.#verdicts.get(token);
    if (known === undefined) return null;
    if (this.#clock.monotonicMs() - known.verifiedMs < VERDICT_MS) return known;
    this.#verdicts.delete(token);
    return null;
  }

  #verify(token: string): Verdict | null {
    if (token.length > TOKEN_CHARS_MAX) return null;
    const parts = token.split(".");
    if (parts.length !== 3) return null;
    const [head, claims, signature] = parts as [string, string, string];
    // The header must name our own method. Otherwise the writer of a token could choose how the key
    // is used.
    if (decodePart(head, HEAD)?.alg !== this.#signer.method) return null;
    if (!this.#signer.verify(utf8(`${head}.${claims}`), bytesOf(signature))) return null;
    const claimed = decodePart(claims, CLAIMS);
    if (claimed === null || claimed.nbf > this.#clock.wallMs() / 1000) return null;
    const identity = { userName: claimed.username, authRevision: claimed.revision };
    const verdict = {
      claimed: identity,
      credential: claimed.cairn_credential,
      identity,
      checkedRevision: -1,
      expires: claimed.exp,
      verifiedMs: this.#clock.monotonicMs(),
    };
    this.#verdicts.set(token, verdict);
    if (this.#verdicts.size > VERDICTS_MAX) {
      this.#verdicts.delete(this.#verdicts.keys().next().value!);
    }
    return verdict;
  }
}

function encodePart(value: object): string {
  return base64Url(utf8(JSON.stringify(value)));
}

function decodePart<Part>(text: string, schema: z.ZodMiniType<Part>): Part | null {
  try {
    return z.parse(schema, JSON.parse(utf8Text(bytesOf(text))));
  } catch {
    return null;
  }
}

function base64Url(bytes: Uint8Array): string {
  return bytes.toBase64({ alphabet: "base64url", omitPadding: true });
}

/** Decodes unpadded base64url. Returns no bytes for any other text. */
function bytesOf(text: string): Uint8Array {
  if (text.endsWith("=")) return new Uint8Array();
  try {
    return Uint8Array.fromBase64(text, { alphabet: "base64url" });
  } catch {
    return new Uint8Array();
  }
}

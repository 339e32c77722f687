/** Makes tokens and identifies users by them. Each kind of `--auth-token` has its own provider. */
import type { EtcdError } from "../../api/index.ts";
import type { Identity } from "../../state/auth/index.ts";

export interface TokenProvider {
  /** Makes a token for a user whose password was right, or gives the reason why it cannot. */
  create(identity: Identity, done: (token: string | EtcdError) => void): void;
  /**
   * Returns the identity behind a token, or null if the token is invalid. `authRevision` is the
   * current revision of the auth store; a signed token carries the revision of its creation
   * instead.
   */
  identityOf(token: string, authRevision: number): Identity | null;
  /**
   * Returns whether a valid token may be from before its user was deleted or got a new password. Absent if such
   * tokens are invalid.
   */
  isRevoked?(token: string, authRevision: number): boolean;
  /** Null for tokens that name their user themselves. */
  readonly shared: SharedTokens | null;
}

/** Tokens that every member has to remember. Members learn of new ones from the log. */
export interface SharedTokens {
  /** Records a new token that a member gave to this user. */
  assign(userName: string, token: string): void;
  /** Forgets the tokens of one user, or all tokens for null. */
  revoke(userName: string | null): void;
  /** Returns false while this member has not applied the entry that may bring the token. */
  isDecided(token: string): boolean;
  /** Calls `go` once that entry is applied, or after a timeout. */
  whenDecided(token: string, go: () => void): void;
  /** Called after entries were applied. */
  onApplied(): void;
  stop(): void;
}

/** Chooses the provider for each kind of `--auth-token`. */
import { errAuthFailed } from "../../api/index.ts";
import type { TokenSigner } from "../../io/index.ts";
import { type PasswordHashOf, SignedTokens } from "./signed-tokens.ts";
import { SimpleTokens, type SimpleTokensParts } from "./simple-tokens.ts";
import type { TokenProvider } from "./token-provider.ts";

export type TokenSettings =
  | { readonly kind: "simple"; readonly ttlMs: number }
  | { readonly kind: "signed"; readonly ttlMs: number; readonly signer: TokenSigner }
  /** Nobody can log in; certificates still name users. */
  | { readonly kind: "none" };

const NO_TOKENS: TokenProvider = {
  create: (_identity, done) => done(errAuthFailed),
  identityOf: () => null,
  shared: null,
};

export function openTokens(
  settings: TokenSettings,
  parts: Omit<SimpleTokensParts, "ttlMs">,
  passwordHashOf: PasswordHashOf,
): TokenProvider {
  switch (settings.kind) {
    case "none":
      return NO_TOKENS;
    case "simple":
      return new SimpleTokens({ ...parts, ttlMs: settings.ttlMs });
    case "signed":
      return new SignedTokens(settings.signer, parts.clock, settings.ttlMs, passwordHashOf);
  }
}

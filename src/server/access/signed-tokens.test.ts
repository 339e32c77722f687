import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { errVerifyOnlyKey } from "../../api/index.ts";
import type { TokenSigner } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { SignedTokens } from "./signed-tokens.ts";

const ANN = { userName: "ann", authRevision: 7 };

/** Signs with the length of the data, and counts the verifications. */
class CountingSigner implements TokenSigner {
  readonly method = "TEST";
  canSign = true;
  verified = 0;

  sign(data: Uint8Array, done: (signature: Uint8Array | null) => void): void {
    done(this.canSign ? new Uint8Array([data.length & 0xff]) : null);
  }

  verify(data: Uint8Array, signature: Uint8Array): boolean {
    this.verified++;
    return signature.length === 1 && signature[0] === (data.length & 0xff);
  }
}

function open(ttlMs = 600_000) {
  const clock = new SimClock();
  const signer = new CountingSigner();
  const tokens = new SignedTokens(signer, clock, ttlMs, () => undefined);
  const tokenOf = (userName: string): string => {
    let made: unknown;
    tokens.create({ ...ANN, userName }, (token) => {
      made = token;
    });
    return String(made);
  };
  return { clock, signer, tokens, tokenOf };
}

describe("SignedTokens", () => {
  test("a token says whose it is until it expires, and its signature is checked once a minute", () => {
    const { clock, signer, tokens, tokenOf } = open();
    const token = tokenOf("ann");
    for (let i = 0; i < 100; i++) expect(tokens.identityOf(token)).toEqual(ANN);
    expect(signer.verified).toBe(1);
    clock.advance(60_000);
    expect(tokens.identityOf(token)).toEqual(ANN);
    expect(signer.verified).toBe(2);
    clock.advance(541_000);
    expect(tokens.identityOf(token)).toBeNull();
  });

  test("without a key to sign there is no token, in etcd's words", () => {
    const { signer, tokens } = open();
    signer.canSign = false;
    tokens.create(ANN, (token) => expect(token).toBe(errVerifyOnlyKey));
    expect.assertions(1);
  });

  test("it remembers so many tokens, and the oldest has to be checked again", () => {
    const { signer, tokens, tokenOf } = open();
    const first = tokenOf("first");
    tokens.identityOf(first);
    for (let i = 0; i < 10_000; i++) tokens.identityOf(tokenOf(`user ${i}`));
    expect(signer.verified).toBe(10_001);
    expect(tokens.identityOf(first)?.userName).toBe("first");
    expect(signer.verified).toBe(10_002);
  });

  test("a token with a revision that the log cannot carry is refused, whoever signed it", () => {
    const { tokens } = open();
    tokens.create({ userName: "ann", authRevision: -1 }, (token) =>
      expect(tokens.identityOf(String(token))).toBeNull(),
    );
    expect.assertions(1);
  });

  test("what is no token is refused, whatever it is, and a long one costs no signature", () => {
    const { signer, tokens, tokenOf } = open();
    const part = fc.oneof(
      fc.string(),
      fc.json().map((text) => Buffer.from(text).toString("base64url")),
    );
    fc.assert(
      fc.property(fc.array(part, { maxLength: 5 }), (parts) => {
        expect(tokens.identityOf(parts.join("."))).toBeNull();
      }),
    );
    signer.verified = 0;
    expect(tokens.identityOf(tokenOf("x".repeat(5000)))).toBeNull();
    expect(signer.verified).toBe(0);
  });
});

import { expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { readSigningKeys, SIGNING_METHODS } from "./signing-keys.ts";

const DATA = Buffer.from("head.claims");
const SECRET = Buffer.from("secret");
const RSA = generateKeyPairSync("rsa", { modulusLength: 1280 });
const ecKeys = (namedCurve) => generateKeyPairSync("ec", { namedCurve });
const pemOf = (key) =>
  Buffer.from(key.export({ type: key.type === "public" ? "spki" : "pkcs8", format: "pem" }));

/** The methods of RFC 7518 and RFC 8037 as algorithms of Web Crypto, with a key pair. */
const METHODS = [256, 384, 512].flatMap((bits) => {
  const [hash, namedCurve] = [`SHA-${bits}`, `P-${bits === 512 ? 521 : bits}`];
  return [
    [`RS${bits}`, { name: "RSASSA-PKCS1-v1_5", hash }, RSA],
    [`PS${bits}`, { name: "RSA-PSS", hash, saltLength: bits / 8 }, RSA],
    [`ES${bits}`, { name: "ECDSA", hash, namedCurve }, ecKeys(namedCurve)],
    [`HS${bits}`, { name: "HMAC", hash }, null],
  ];
});
METHODS.push(["EdDSA", { name: "Ed25519" }, generateKeyPairSync("ed25519")]);

test.each(METHODS)(
  "a signature with %s is standard, and valid only for its data",
  async (name, algorithm, pair) => {
    const keys = readSigningKeys(
      SIGNING_METHODS.get(name),
      pair ? pemOf(pair.privateKey) : SECRET,
      null,
    );
    expect(keys.canSign).toBe(true);
    const signature = await new Promise((resolve) => keys.sign(DATA, resolve));
    const bytes = pair?.publicKey.export({ type: "spki", format: "der" }) ?? SECRET;
    const key = await crypto.subtle.importKey(pair ? "spki" : "raw", bytes, algorithm, false, [
      "verify",
    ]);
    expect(await crypto.subtle.verify(algorithm, key, signature, DATA)).toBe(true);
    expect(keys.verify(DATA, signature)).toBe(true);
    expect(keys.verify(DATA.subarray(1), signature)).toBe(false);
    for (const wrong of [new Uint8Array(), signature.subarray(1), signature.toReversed()]) {
      expect(keys.verify(DATA, wrong)).toBe(false);
    }
  },
);

test("keys that do not fit the method are rejected", () => {
  const [privateKey, publicKey] = [RSA.privateKey, RSA.publicKey].map(pemOf);
  for (const [message, name, ...files] of [
    ["missing key data", "HS256", null, publicKey],
    ["missing key data", "HS256", Buffer.alloc(0), null],
    ["missing key data", "RS256", null, null],
    ["must be a PEM encoded", "RS256", SECRET, null],
    ["not a valid RSA private key", "RS256", publicKey, null],
    ["not a valid RSA public key", "RS256", null, privateKey],
    ["not a valid Ed25519 private key", "EdDSA", privateKey, null],
    ["needs the curve secp384r1, not prime256v1", "ES384", null, pemOf(ecKeys("P-256").publicKey)],
  ]) {
    expect(() => readSigningKeys(SIGNING_METHODS.get(name), ...files)).toThrow(message);
  }
});

test("a key that is too short for its method gives no signature", async () => {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 1024 });
  const keys = readSigningKeys(SIGNING_METHODS.get("PS512"), pemOf(privateKey), null);
  expect(await new Promise((resolve) => keys.sign(DATA, resolve))).toBeNull();
});

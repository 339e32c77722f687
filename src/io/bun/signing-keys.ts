/** Methods that sign tokens (RFC 7518), and their keys. */
import {
  constants,
  createHmac,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  type SignKeyObjectInput,
  sign,
  timingSafeEqual,
  type VerifyKeyObjectInput,
  verify,
} from "node:crypto";
import { tidyPem } from "../../base/pem.ts";

export interface SigningMethod {
  readonly family: "RSA" | "ECDSA" | "Ed25519" | "HMAC";
  /** Hash function; null if the method has its own. */
  readonly hash: string | null;
  /** Options for node:crypto. */
  readonly options: Omit<SignKeyObjectInput, "key">;
  /** Curve of ECDSA keys. */
  readonly curve?: string;
}

/** Keys of one method. */
export interface SigningKeys {
  /** Signs data; the signature is null if the key is too short for the method. Requires `canSign`. */
  sign(data: Uint8Array, done: (signature: Uint8Array | null) => void): void;
  readonly canSign: boolean;
  verify(data: Uint8Array, signature: Uint8Array): boolean;
}

const PSS = {
  padding: constants.RSA_PKCS1_PSS_PADDING,
  saltLength: constants.RSA_PSS_SALTLEN_DIGEST,
};
/** Tokens have the two numbers of a signature side by side, not in ASN.1. */
const PLAIN = { dsaEncoding: "ieee-p1363" } as const;

export const SIGNING_METHODS: ReadonlyMap<string, SigningMethod> = new Map<string, SigningMethod>([
  ...["256", "384", "512"].flatMap((bits): [string, SigningMethod][] => [
    [`RS${bits}`, { family: "RSA", hash: `sha${bits}`, options: {} }],
    [`PS${bits}`, { family: "RSA", hash: `sha${bits}`, options: PSS }],
    [`HS${bits}`, { family: "HMAC", hash: `sha${bits}`, options: {} }],
  ]),
  ["ES256", { family: "ECDSA", hash: "sha256", options: PLAIN, curve: "prime256v1" }],
  ["ES384", { family: "ECDSA", hash: "sha384", options: PLAIN, curve: "secp384r1" }],
  ["ES512", { family: "ECDSA", hash: "sha512", options: PLAIN, curve: "secp521r1" }],
  ["EdDSA", { family: "Ed25519", hash: null, options: {} }],
]);

const KEY_TYPES = { RSA: "rsa", ECDSA: "ec", Ed25519: "ed25519", HMAC: "" } as const;
const MISSING = "auth: missing key data";

/** Reads keys from the contents of their files. Throws with etcd's text if they do not fit. */
export function readSigningKeys(
  method: SigningMethod,
  privateKey: Uint8Array | null,
  publicKey: Uint8Array | null,
): SigningKeys {
  if (method.family === "HMAC") return new Secret(method, privateKey);
  const signing = privateKey === null ? null : privateKeyOf(method, privateKey);
  const verifying = publicKey === null ? signing : publicKeyOf(method, publicKey);
  if (verifying === null) throw new Error(MISSING);
  return new KeyPair(method, signing, verifying);
}

class Secret implements SigningKeys {
  readonly canSign = true;
  readonly #method: SigningMethod;
  readonly #secret: Uint8Array;

  constructor(method: SigningMethod, secret: Uint8Array | null) {
    if (secret === null || secret.length === 0) throw new Error(MISSING);
    this.#method = method;
    this.#secret = secret;
  }

  sign(data: Uint8Array, done: (signature: Uint8Array) => void): void {
    done(this.#digest(data));
  }

  verify(data: Uint8Array, signature: Uint8Array): boolean {
    const expected = this.#digest(data);
    return signature.length === expected.length && timingSafeEqual(signature, expected);
  }

  #digest(data: Uint8Array): Uint8Array {
    return createHmac(this.#method.hash!, this.#secret).update(data).digest();
  }
}

class KeyPair implements SigningKeys {
  readonly #method: SigningMethod;
  readonly #signing: KeyObject | null;
  readonly #verifying: KeyObject;

  constructor(method: SigningMethod, signing: KeyObject | null, verifying: KeyObject) {
    this.#method = method;
    this.#signing = signing;
    this.#verifying = verifying;
  }

  get canSign(): boolean {
    return this.#signing !== null;
  }

  sign(data: Uint8Array, done: (signature: Uint8Array | null) => void): void {
    const { hash, options } = this.#method;
    sign(hash, data, { ...options, key: this.#signing! }, (error, signature) => {
      done(error === null ? signature : null);
    });
  }

  verify(data: Uint8Array, signature: Uint8Array): boolean {
    const { hash, options } = this.#method;
    const key: VerifyKeyObjectInput = { ...options, key: this.#verifying };
    return verify(hash, data, key, signature);
  }
}

function privateKeyOf(method: SigningMethod, pem: Uint8Array): KeyObject {
  return keyOf(method, pem, "private", () => createPrivateKey(tidyPem(pem)));
}

/** Returns a public key, also from a certificate, as in etcd. */
function publicKeyOf(method: SigningMethod, pem: Uint8Array): KeyObject {
  return keyOf(method, pem, "public", () => {
    // A private key would work, but an operator who names one here has mixed up the files.
    if (Buffer.from(pem).includes("PRIVATE KEY")) throw new Error("a private key");
    return createPublicKey(tidyPem(pem));
  });
}

function keyOf(
  { family, curve }: SigningMethod,
  pem: Uint8Array,
  half: string,
  read: () => KeyObject,
): KeyObject {
  if (!Buffer.from(pem).includes("-----BEGIN ")) {
    throw new Error("invalid key: Key must be a PEM encoded PKCS1 or PKCS8 key");
  }
  let key: KeyObject | null = null;
  try {
    key = read();
  } catch {
    // The error below covers this.
  }
  const fits = key?.asymmetricKeyType === KEY_TYPES[family];
  if (key === null || !fits) throw new Error(`key is not a valid ${family} ${half} key`);
  const { namedCurve } = key.asymmetricKeyDetails ?? {};
  if (curve !== undefined && namedCurve !== curve) {
    throw new Error(`key is invalid: the method needs the curve ${curve}, not ${namedCurve}`);
  }
  return key;
}

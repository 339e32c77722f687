import { afterAll, beforeEach, describe, expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RecordingLogger } from "../testing/recording-logger.ts";
import { SimClock } from "../testing/sim-clock.ts";
import { KeyFileSigner } from "./key-file-signer.ts";
import { SIGNING_METHODS } from "./signing-keys.ts";

const directory = mkdtempSync(join(tmpdir(), "cairn-keys-"));
const privateKeyFile = join(directory, "key");
const publicKeyFile = join(directory, "key.pub");
const DATA = new TextEncoder().encode("head.claims");
const FORMATS = {
  privateKeyEncoding: { type: "pkcs8", format: "pem" },
  publicKeyEncoding: { type: "spki", format: "pem" },
} as const;

afterAll(() => rmSync(directory, { recursive: true, force: true }));

function newKeys(method: string) {
  const { family, curve = "" } = SIGNING_METHODS.get(method)!;
  if (family === "RSA") return generateKeyPairSync("rsa", { modulusLength: 2048, ...FORMATS });
  if (family === "ECDSA") return generateKeyPairSync("ec", { namedCurve: curve, ...FORMATS });
  return generateKeyPairSync("ed25519", FORMATS);
}

function write(method: string): void {
  const keys = newKeys(method);
  writeFileSync(privateKeyFile, keys.privateKey);
  writeFileSync(publicKeyFile, keys.publicKey);
}

function open(method: string, files = { privateKeyFile, publicKeyFile: "" }) {
  const clock = new SimClock();
  const logger = new RecordingLogger();
  const signer = new KeyFileSigner({ method, ...files, ttlMs: 600_000 }, clock, logger);
  return { clock, logger, signer };
}

function signatureOf(signer: KeyFileSigner): Promise<Uint8Array | null> {
  return new Promise((resolve) => signer.sign(DATA, resolve));
}

describe("KeyFileSigner", () => {
  for (const method of SIGNING_METHODS.keys()) {
    test(`${method}: a signature holds for its data, and for nothing else`, async () => {
      write(method);
      const { signer } = open(method);
      const signature = (await signatureOf(signer))!;
      expect(signer.verify(DATA, signature)).toBe(true);
      expect(signer.verify(DATA.subarray(1), signature)).toBe(false);
      for (const wrong of [new Uint8Array(), signature.subarray(1), signature.toReversed()]) {
        expect(signer.verify(DATA, wrong)).toBe(false);
      }
    });
  }

  test("with the public half alone it verifies and does not sign", async () => {
    write("ES256");
    const signature = (await signatureOf(open("ES256").signer))!;
    const { signer } = open("ES256", { privateKeyFile: "", publicKeyFile });
    expect(await signatureOf(signer)).toBeNull();
    expect(signer.verify(DATA, signature)).toBe(true);
  });
});

describe("KeyFileSigner and keys that change", () => {
  beforeEach(() => write("ES256"));

  test("new keys sign after a second, and old signatures hold for the lifetime of a token", async () => {
    const { clock, logger, signer } = open("ES256");
    const old = (await signatureOf(signer))!;
    write("ES256");
    clock.advance(1000);
    while (logger.messages().length === 0) await new Promise(setImmediate);
    const fresh = (await signatureOf(signer))!;
    expect(logger.messages()).toEqual(["reloaded the auth token keys"]);
    expect([old, fresh].map((each) => signer.verify(DATA, each))).toEqual([true, true]);
    expect(open("ES256").signer.verify(DATA, fresh)).toBe(true);
    clock.advance(601_000);
    expect([old, fresh].map((each) => signer.verify(DATA, each))).toEqual([false, true]);
  });

  test("a broken file leaves the last good keys in use and is told once", async () => {
    const { logger, signer } = open("ES256");
    writeFileSync(privateKeyFile, "half a key");
    for (let i = 0; i < 3; i++) {
      await signer.refresh();
      expect(signer.verify(DATA, (await signatureOf(signer))!)).toBe(true);
    }
    expect(logger.messages()).toEqual([
      "failed to reload the auth token keys, keeping the previous ones",
    ]);
  });
});

import { afterAll, beforeEach, describe, expect, spyOn, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RecordingLogger } from "../testing/recording-logger.ts";
import { SimClock } from "../testing/sim-clock.ts";
import { KeyFileSigner } from "./key-file-signer.ts";

const directory = mkdtempSync(join(tmpdir(), "cairn-keys-"));
const privateKeyFile = join(directory, "key");
const publicKeyFile = join(directory, "key.pub");
const DATA = new TextEncoder().encode("head.claims");
const FORMATS = {
  privateKeyEncoding: { type: "pkcs8", format: "pem" },
  publicKeyEncoding: { type: "spki", format: "pem" },
} as const;

afterAll(() => rmSync(directory, { recursive: true, force: true }));

function write(): void {
  const keys = generateKeyPairSync("ec", { namedCurve: "P-256", ...FORMATS });
  writeFileSync(privateKeyFile, keys.privateKey);
  writeFileSync(publicKeyFile, keys.publicKey);
}

function open(files = { privateKeyFile, publicKeyFile: "" }) {
  const clock = new SimClock();
  const logger = new RecordingLogger();
  const signer = new KeyFileSigner({ method: "ES256", ...files, ttlMs: 600_000 }, clock, logger);
  return { clock, logger, signer };
}

function signatureOf(signer: KeyFileSigner): Promise<Uint8Array | null> {
  return new Promise((resolve) => signer.sign(DATA, resolve));
}

describe("KeyFileSigner", () => {
  test("with the public half alone it verifies and does not sign", async () => {
    write();
    const signature = (await signatureOf(open().signer))!;
    const { signer } = open({ privateKeyFile: "", publicKeyFile });
    expect(await signatureOf(signer)).toBeNull();
    expect(signer.verify(DATA, signature)).toBe(true);
  });
});

describe("KeyFileSigner and keys that change", () => {
  beforeEach(() => write());

  test("new keys sign after a second, and old signatures hold for the lifetime of a token", async () => {
    const { clock, logger, signer } = open();
    const old = (await signatureOf(signer))!;
    write();
    clock.advance(1000);
    while (logger.messages().length === 0) await new Promise(setImmediate);
    const fresh = (await signatureOf(signer))!;
    expect(logger.messages()).toEqual(["reloaded the auth token keys"]);
    expect([old, fresh].map((each) => signer.verify(DATA, each))).toEqual([true, true]);
    expect(open().signer.verify(DATA, fresh)).toBe(true);
    expect(signer.verify(DATA.subarray(1), old)).toBe(false);
    clock.stand(600_000);
    expect(signer.verify(DATA, old)).toBe(true);
    clock.stand(1);
    expect([old, fresh].map((each) => signer.verify(DATA, each))).toEqual([false, true]);
  });

  test.each([
    { privateKeyFile, publicKeyFile: "" },
    { privateKeyFile: "", publicKeyFile },
  ])("either key file is reloaded only when it changes (%#)", async (files) => {
    const { logger, signer } = open(files);
    await signer.refresh();
    write();
    const signature = await signatureOf(open().signer);
    expect(signer.verify(DATA, signature)).toBe(false);
    for (let i = 0; i < 2; i++) await signer.refresh();
    expect(signer.verify(DATA, signature)).toBe(true);
    expect(logger.lines).toMatchObject([{ fields: { "sign-method": "ES256" } }]);
  });

  test("the files are no longer read once the signer has been collected", async () => {
    const { clock } = open();
    {
      using _ = spyOn(WeakRef.prototype, "deref").mockReturnValue(undefined);
      clock.advance(1000);
    }
    await new Promise(setImmediate);
    expect(clock.pendingCount).toBe(0);
  });

  test("a broken file leaves the last good keys in use and is told once", async () => {
    const { logger, signer } = open();
    writeFileSync(privateKeyFile, "half a key");
    for (let i = 0; i < 3; i++) {
      await signer.refresh();
      expect(signer.verify(DATA, (await signatureOf(signer))!)).toBe(true);
    }
    expect(logger.messages()).toEqual([
      "failed to reload the auth token keys, keeping the previous ones",
    ]);
    expect(logger.lines[0].fields.error).toContain("invalid key");
  });
});

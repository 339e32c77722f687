/** Certificates for tests, made on the spot: an authority, and leaves for servers and clients signed by it. */
import "./reflect-metadata.ts";
import { webcrypto } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

// Not a static import: those of CommonJS are run before any other module, also before the polyfill.
const x509 = await import("@peculiar/x509");

x509.cryptoProvider.set(webcrypto as unknown as Crypto);

const ECDSA = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;
const RSA = {
  name: "RSASSA-PKCS1-v1_5",
  hash: "SHA-256",
  modulusLength: 2048,
  publicExponent: new Uint8Array([1, 0, 1]),
} as const;
const LOCAL_NAMES = [
  { type: "dns", value: "localhost" },
  { type: "ip", value: "127.0.0.1" },
  { type: "ip", value: "::1" },
] as const;
const DAY_MS = 24 * 3600 * 1000;

export interface Leaf {
  /** PEM. */
  readonly cert: string;
  readonly key: string;
  readonly serialNumber: string;
}

/** What is special about a certificate. */
export interface LeafOptions {
  /** The addresses that it is valid for, instead of localhost and the loopback addresses. */
  readonly addresses?: readonly string[];
  /** The one DNS name that it is valid for, instead of all those. */
  readonly host?: string;
  /** What its authority signs it with; SHA-256 unless it is given. */
  readonly hash?: "SHA-1" | "SHA-256";
  /** Names of the usages of its key; without them it has no such extension. */
  readonly usages?: readonly (keyof typeof x509.KeyUsageFlags)[];
  /** What it is for; as server and as client unless it is given. */
  readonly purposes?: readonly (keyof typeof x509.ExtendedKeyUsage)[];
  readonly algorithm?: "ECDSA" | "RSA";
  readonly notAfter?: Date;
  readonly lifeDays?: number;
}

export interface Authority {
  /** PEM. */
  readonly cert: string;
  /** A leaf with this common name, as server and as client. */
  issue(commonName: string, options?: LeafOptions): Promise<Leaf>;
  /** An authority below this one. */
  delegate(name: string): Promise<Authority>;
  /** A revocation list over these serial numbers, as PEM. */
  revoke(serialNumbers: readonly string[], nextUpdate?: Date): Promise<string>;
}

let serial = 1;
const nextSerial = (): string => (0x1000 + serial++).toString(16);

export async function makeAuthority(name = "test authority"): Promise<Authority> {
  const keys = await newKeys(ECDSA);
  const root = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: nextSerial(),
    name: `CN=${name}`,
    ...validity(),
    keys,
    signingAlgorithm: ECDSA,
    extensions: authorityExtensions(),
  });
  return authorityOf(name, keys, root.toString("pem"));
}

function authorityOf(name: string, keys: CryptoKeyPair, cert: string): Authority {
  const signed = { issuer: `CN=${name}`, signingKey: keys.privateKey, signingAlgorithm: ECDSA };
  return {
    cert,
    async issue(commonName, options = {}) {
      const { addresses, host, hash = "SHA-256", usages, algorithm, notAfter, lifeDays } = options;
      const ips = addresses?.map((value) => ({ type: "ip", value }) as const) ?? LOCAL_NAMES;
      const names = host === undefined ? ips : [{ type: "dns", value: host } as const];
      const { purposes = ["serverAuth", "clientAuth"] } = options;
      const leafKeys = await newKeys(algorithm === "RSA" ? RSA : ECDSA);
      const serialNumber = nextSerial();
      const leaf = await x509.X509CertificateGenerator.create({
        ...signed,
        ...validity(notAfter, lifeDays),
        serialNumber,
        subject: `CN=${commonName}`,
        publicKey: leafKeys.publicKey,
        signingAlgorithm: { ...ECDSA, hash },
        extensions: [
          new x509.BasicConstraintsExtension(false),
          new x509.SubjectAlternativeNameExtension([...names]),
          new x509.ExtendedKeyUsageExtension(purposes.map((name) => x509.ExtendedKeyUsage[name])),
          ...(usages === undefined ? [] : [usageExtension(usages)]),
        ],
      });
      const pkcs8 = await webcrypto.subtle.exportKey("pkcs8", leafKeys.privateKey);
      const key = x509.PemConverter.encode(pkcs8, "PRIVATE KEY");
      return { cert: leaf.toString("pem"), key, serialNumber };
    },
    async delegate(below) {
      const belowKeys = await newKeys(ECDSA);
      const certificate = await x509.X509CertificateGenerator.create({
        ...signed,
        ...validity(),
        serialNumber: nextSerial(),
        subject: `CN=${below}`,
        publicKey: belowKeys.publicKey,
        extensions: authorityExtensions(),
      });
      return authorityOf(below, belowKeys, certificate.toString("pem"));
    },
    async revoke(serialNumbers, nextUpdate = validity().notAfter) {
      const list = await x509.X509CrlGenerator.create({
        ...signed,
        thisUpdate: new Date(nextUpdate.getTime() - 31 * DAY_MS),
        nextUpdate,
        // With a reason: an empty list of entry extensions is not accepted by every parser.
        entries: serialNumbers.map((serialNumber) => ({
          serialNumber,
          revocationDate: new Date(Date.now() - DAY_MS),
          reason: x509.X509CrlReason.keyCompromise,
        })),
      });
      return x509.PemConverter.encode(list.rawData, "X509 CRL");
    },
  };
}

function validity(notAfter = new Date(Date.now() + 30 * DAY_MS), lifeDays = 31) {
  return { notBefore: new Date(notAfter.getTime() - lifeDays * DAY_MS), notAfter };
}

function authorityExtensions() {
  return [
    new x509.BasicConstraintsExtension(true, undefined, true),
    usageExtension(["keyCertSign", "cRLSign"]),
  ];
}

function usageExtension(usages: NonNullable<LeafOptions["usages"]>) {
  const flags = usages.reduce((all, usage) => all | x509.KeyUsageFlags[usage], 0);
  return new x509.KeyUsagesExtension(flags, true);
}

async function newKeys(algorithm: typeof ECDSA | typeof RSA): Promise<CryptoKeyPair> {
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  return keys as unknown as CryptoKeyPair;
}

/** A directory of its own for certificate files. */
export class CertificateDirectory {
  readonly path = mkdtempSync(join(tmpdir(), "cairn-certificates-"));

  write(name: string, content: string): string {
    const path = join(this.path, name);
    writeFileSync(path, content);
    return path;
  }

  remove(): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}

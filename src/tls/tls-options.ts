/**
 * Turns etcd's TLS flags and files into options for a TLS server. As in etcd, a trusted CA file
 * makes client certificates mandatory. --client-cert-auth without such a file trusts the system's
 * authorities.
 */
import { createSecureContext, getCACertificates, type SecureVersion } from "node:tls";
import { cipherList, http2CipherProblem } from "./cipher-suites.ts";
import { handshakeErrorText } from "./handshake-error.ts";
import { endsOf } from "./key-pair.ts";
import type { RevocationList } from "./revocation-list.ts";
import {
  type KeyPair,
  readAuthorities,
  readKeyPair,
  readRevocationList,
  TlsConfigError,
  type TlsFiles,
} from "./tls-files.ts";

export interface TlsContextOptions {
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly ca: (string | Buffer)[] | undefined;
  /** Trusts each certificate of the CA file, which may have only intermediate ones, as in etcd. */
  readonly allowPartialTrustChain: true;
  readonly requestCert: boolean;
  readonly rejectUnauthorized: boolean;
  readonly ciphers: string | undefined;
  readonly minVersion: SecureVersion;
  readonly maxVersion: SecureVersion;
}

/** Files that expire: certificates, trusted authorities, and the revocation list. */
export type Expiring = "certificate" | "client_certificate" | "authorities" | "revocation_list";

export interface TlsMaterial {
  /** Options for the TLS library. */
  readonly context: TlsContextOptions;
  /** Certificate and key for outgoing connections. */
  readonly identity: KeyPair;
  /** Content of the trusted CA file, or null. */
  readonly trustedCa: Buffer | null;
  /** Time when each of the files expires. */
  readonly expiries: ReadonlyMap<Expiring, number>;
  /** Revocation list, which is checked after each handshake, or null. */
  readonly revocations: RevocationList | null;
  /** Problems with some clients only. */
  readonly warnings: readonly string[];
}

/** Files that are replaced independently of each other. */
export type TlsPart = "server" | "client" | "authorities" | "revocations";

/** Runs the function that reads a part. It may return an earlier result instead. */
export type PartReader = <Value>(part: TlsPart, read: () => Value) => Value;

const readNow: PartReader = (_part, read) => read();

/** Reads and checks everything, and tries it with the TLS library. Throws TlsConfigError. */
export function readTlsMaterial(files: TlsFiles, readPart: PartReader = readNow): TlsMaterial {
  const material = readTlsFiles(files, readPart);
  try {
    createSecureContext({ ...material.context });
  } catch (error) {
    const { certFile, keyFile } = files;
    throw new TlsConfigError(`${certFile}, ${keyFile}: ${handshakeErrorText(error as Error)}`);
  }
  return material;
}

const VERSIONS: readonly string[] = ["TLS1.2", "TLS1.3"];

export function readTlsFiles(files: TlsFiles, readPart: PartReader = readNow): TlsMaterial {
  const minVersion = files.minVersion ?? "TLS1.2";
  const maxVersion = files.maxVersion || "TLS1.3";
  const unknown = [minVersion, maxVersion].find((version) => !VERSIONS.includes(version));
  if (unknown !== undefined) {
    throw new TlsConfigError(
      `unexpected TLS version "${unknown}" (must be one of: ${VERSIONS.join(", ")})`,
    );
  }
  if (minVersion > maxVersion) {
    throw new TlsConfigError(
      `min version (${minVersion}) is greater than max version (${maxVersion})`,
    );
  }
  const suites = files.cipherSuites ?? [];
  if (suites.length > 0 && minVersion === "TLS1.3") {
    throw new TlsConfigError("cipher suites cannot be configured when only TLS1.3 is enabled");
  }
  const list = cipherList(suites);
  if ("error" in list) throw new TlsConfigError(list.error);
  const http2 = files.side === "peer" ? null : http2CipherProblem(suites);
  if (http2 !== null) throw new TlsConfigError(http2);
  const { cert, key, warning } = readPart("server", () => readKeyPair(files, "server"));
  const identity = readPart("client", () => readKeyPair(files, "client"));
  const trustedCa = files.trustedCaFile
    ? readPart("authorities", () => readAuthorities(files))
    : null;
  const requestCert = trustedCa !== null || files.clientCertAuth === true;
  const revocations = files.crlFile
    ? readPart("revocations", () => readRevocationList(files))
    : null;
  const expiries = new Map<Expiring, number>([["certificate", Math.min(...endsOf(cert))]]);
  if (files.clientCertFile) expiries.set("client_certificate", Math.min(...endsOf(identity.cert)));
  // While authorities are being replaced, old ones may expire if new ones are trusted.
  if (trustedCa !== null) expiries.set("authorities", Math.max(...endsOf(trustedCa)));
  if (revocations !== null && Number.isFinite(revocations.nextUpdateMs)) {
    expiries.set("revocation_list", revocations.nextUpdateMs);
  }
  return {
    identity,
    trustedCa,
    expiries,
    context: {
      cert,
      key,
      ca: trustedCa !== null ? [trustedCa] : requestCert ? systemAuthorities() : undefined,
      allowPartialTrustChain: true,
      requestCert,
      rejectUnauthorized: requestCert,
      ciphers: list.ciphers === "" ? undefined : list.ciphers,
      // An empty list would mean the library's own choice.
      minVersion: secureVersion(suites.length > 0 && list.ciphers === "" ? "TLS1.3" : minVersion),
      maxVersion: secureVersion(maxVersion),
    },
    revocations,
    warnings: [
      ...(warning === null ? [] : [warning]),
      ...(requestCert || revocations === null ? [] : [uncheckedListWarning(files)]),
      ...list.dropped.map((name) => `--cipher-suites: ignoring ${name}, which is not supported`),
    ],
  };
}

function uncheckedListWarning({ side = "client" }: TlsFiles): string {
  const prefix = side === "peer" ? "--peer-" : "--";
  return (
    `--${side}-crl-file has no effect without ${prefix}trusted-ca-file or ` +
    `${prefix}client-cert-auth: ${side}s are not asked for a certificate`
  );
}

/**
 * Returns the authorities that the operating system trusts, as in etcd, and not those of the
 * runtime.
 */
export function systemAuthorities(): string[] {
  return getCACertificates("system");
}

function secureVersion(version: "TLS1.2" | "TLS1.3"): SecureVersion {
  return version === "TLS1.3" ? "TLSv1.3" : "TLSv1.2";
}

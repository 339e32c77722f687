/**
 * Reads the files of etcd's TLS flags. Every error names the flag, the file and the cause, so that
 * an operator can correct it.
 */
import { readFileSync } from "node:fs";
import { fileErrorText } from "../base/file-error-text.ts";
import { pemOfFile, tidyPem } from "../base/pem.ts";
import { shellWord } from "../base/shell-word.ts";
import { maySignHandshakes } from "./certificate-fields.ts";
import { DerError } from "./der.ts";
import { authoritiesProblem, checkKeyPair, NO_SIGNATURES } from "./key-pair.ts";
import { parseRevocationList, type RevocationList } from "./revocation-list.ts";

export interface TlsFiles {
  /** Side whose flags these are: "client" by default. */
  readonly side?: "client" | "peer";
  readonly certFile: string;
  readonly keyFile: string;
  /** Path, or "". */
  readonly trustedCaFile?: string;
  readonly clientCertAuth?: boolean;
  /** Path of a list in PEM or DER, or "". */
  readonly crlFile?: string;
  /** Go's names, or empty for the default. */
  readonly cipherSuites?: readonly string[];
  readonly minVersion?: "TLS1.2" | "TLS1.3";
  /** "" for the newest version. */
  readonly maxVersion?: "" | "TLS1.2" | "TLS1.3";
  /** Names that certificates must have (allowed-names.ts). At most one of the two is given. */
  readonly allowedCommonNames?: readonly string[];
  readonly allowedHostnames?: readonly string[];
  /** Certificates must fit the address of their connection (client-address.ts). */
  readonly checkClientAddress?: boolean;
  /** Certificate for outgoing connections; "" for that of the server. */
  readonly clientCertFile?: string;
  readonly clientKeyFile?: string;
  /** Name that the other side's certificate must have; "" for its host. */
  readonly serverName?: string;
  /** Accepts any certificate on outgoing connections, because self-signed ones prove nothing. */
  readonly skipVerify?: boolean;
  /** Leaves outgoing connections open if their certificate is revoked or loses its CA, as etcd does. */
  readonly keepsOpenConnections?: boolean;
}

/** The flags cannot be used. The message is for the operator. */
export class TlsConfigError extends Error {
  override name = "TlsConfigError";
}

const FLAGS = {
  certFile: { client: "--cert-file", peer: "--peer-cert-file" },
  keyFile: { client: "--key-file", peer: "--peer-key-file" },
  trustedCaFile: { client: "--trusted-ca-file", peer: "--peer-trusted-ca-file" },
  crlFile: { client: "--client-crl-file", peer: "--peer-crl-file" },
  clientCertFile: { client: "--client-cert-file", peer: "--peer-client-cert-file" },
  clientKeyFile: { client: "--client-key-file", peer: "--peer-client-key-file" },
} as const;
type FileName = keyof typeof FLAGS;

/** Returns the files that are watched for changes. */
export function tlsFileNames(files: TlsFiles): string[] {
  return Object.keys(FLAGS).flatMap((name) => files[name as FileName] || []);
}

function flagOf(files: TlsFiles, name: FileName): string {
  return FLAGS[name][files.side ?? "client"];
}

function refuse(files: TlsFiles, name: FileName, cause: string, advice = ""): never {
  const more = advice === "" ? "" : `; ${advice}`;
  throw new TlsConfigError(`${flagOf(files, name)} ${files[name]}: ${cause}${more}`);
}

/** Throws TlsConfigError. */
export function readPem(path: string, tidy: typeof tidyPem = pemOfFile): Buffer {
  try {
    return tidy(readFileSync(path));
  } catch (error) {
    const operation = (error as NodeJS.ErrnoException).code === "EISDIR" ? "read" : "open";
    throw new TlsConfigError(fileErrorText(operation, path, error));
  }
}

function readBytes(files: TlsFiles, name: FileName): Buffer {
  try {
    // Only a revocation list may be DER.
    return readPem(files[name] ?? "", name === "crlFile" ? tidyPem : pemOfFile);
  } catch (error) {
    throw new TlsConfigError(`${flagOf(files, name)}: ${(error as TlsConfigError).message}`);
  }
}

export interface KeyPair {
  readonly cert: Buffer;
  readonly key: Buffer;
  /** Problem with some clients only, or null. */
  readonly warning: string | null;
}

/**
 * Reads the certificate and the key that this side presents as a server or on outgoing connections.
 */
export function readKeyPair(files: TlsFiles, use: "server" | "client"): KeyPair {
  const isOwn = use === "client" && (files.clientCertFile ?? "") !== "";
  const [certName, keyName] = isOwn
    ? (["clientCertFile", "clientKeyFile"] as const)
    : (["certFile", "keyFile"] as const);
  const cert = readBytes(files, certName);
  const key = readBytes(files, keyName);
  const leaf = checkKeyPair(cert.toString("latin1"), key.toString("latin1"));
  if ("cause" in leaf) {
    refuse(files, leaf.file === "key" ? keyName : certName, leaf.cause, leaf.advice);
  }
  if (maySignHandshakes(leaf)) return { cert, key, warning: null };
  const command = `cairn cert fix --ca ca.crt --ca-key ca.key ${shellWord(files[certName]!)}`;
  const advice = `reissue it: ${command}`;
  // Go and OpenSSL accept an RSA certificate from a server, but not from a client. Members are
  // both.
  const isTaken = files.side !== "peer" && leaf.publicKey.asymmetricKeyType === "rsa";
  if (!isTaken) refuse(files, certName, `${NO_SIGNATURES}: every handshake would fail`, advice);
  const who = "cairn ctl, browsers and other clients that require this usage cannot connect";
  return {
    cert,
    key,
    warning: `${flagOf(files, certName)} ${files[certName]}: ${NO_SIGNATURES}: ${who}; ${advice}`,
  };
}

export function readAuthorities(files: TlsFiles): Buffer {
  const bytes = readBytes(files, "trustedCaFile");
  const problem = bytes.includes("-----BEGIN ")
    ? authoritiesProblem(bytes.toString("latin1"))
    : "no PEM data found, so no certificate would be trusted";
  return problem === null ? bytes : refuse(files, "trustedCaFile", problem);
}

export function readRevocationList(files: TlsFiles): RevocationList {
  try {
    return parseRevocationList(readBytes(files, "crlFile"));
  } catch (error) {
    if (!(error instanceof DerError)) throw error;
    return refuse(
      files,
      "crlFile",
      `not a valid revocation list in PEM or DER format: ${error.message}`,
      "if it is PEM, save it as UTF-8",
    );
  }
}

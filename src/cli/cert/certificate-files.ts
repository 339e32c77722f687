/**
 * Reads and writes the files of `cairn cert`. Errors name the file, and an existing file is never
 * overwritten.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileErrorText } from "../../base/file-error-text.ts";
import { pemOfFile } from "../../base/pem.ts";
import { platformFiles } from "../../io/bun/index.ts";
import { type Issuer, keyText, writeNewFile } from "../../tls/index.ts";
import { ExitCode, ExitError, type FlagSet } from "../args/index.ts";

const PUBLIC_MODE = 0o644;
const FOLDER_MODE = 0o700;
const CERTIFICATES = /-----BEGIN CERTIFICATE-----[\s\S]*?-----END CERTIFICATE-----/g;

export function fail(message: string): never {
  throw new ExitError(ExitCode.error, message);
}

/** Runs a file operation and turns its error into a readable message. */
export function withFile<Value>(operation: string, path: string, act: () => Value): Value {
  try {
    return act();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return fail(fileErrorText(operation, path, error));
  }
}

export function readPem(path: string): string {
  try {
    return pemOfFile(readFileSync(path)).toString("latin1");
  } catch (error) {
    return fail(fileErrorText("open", path, error));
  }
}

/** Reads all certificates of a file. Fails if there is none. */
export function readCertificates(path: string): X509Certificate[] {
  const text = readPem(path);
  const blocks = text.match(CERTIFICATES) ?? fail(`${path}: no PEM certificate found`);
  return blocks.map((block) => {
    try {
      return new X509Certificate(block);
    } catch {
      return fail(`${path}: a certificate is malformed`);
    }
  });
}

export function readKey(path: string): KeyObject {
  const text = readPem(path);
  try {
    return createPrivateKey(text);
  } catch {
    return fail(`${path}: no unencrypted PEM private key found`);
  }
}

export function authorityPaths(flags: FlagSet): { certificate: string; key: string } {
  const directory = flags.text("dir");
  return {
    certificate: flags.text("ca") || join(directory, "ca.crt"),
    key: flags.text("ca-key") || join(directory, "ca.key"),
  };
}

/** Reads the certificate and key of the authority that signs. */
export function readAuthority(flags: FlagSet): Issuer & { certificate: X509Certificate } {
  const paths = authorityPaths(flags);
  if (!existsSync(paths.certificate) && !flags.changed("ca")) {
    fail(
      `${paths.certificate} does not exist; pass the directory of your CA with --dir, ` +
        `or run \`cairn cert init\` to create a CA`,
    );
  }
  // While a CA is replaced, its file contains several roots. An intermediate CA must precede its chain.
  const candidates = readCertificates(paths.certificate).filter(
    (each, index) => index === 0 || isIssuer(each, each),
  );
  const key = readKey(paths.key);
  const certificate = candidates.find((each) => each.checkPrivateKey(key));
  if (certificate === undefined) {
    fail(`the key ${paths.key} does not match the certificate ${paths.certificate}`);
  }
  if (!certificate.ca) fail(`${paths.certificate} is not a CA certificate`);
  return { certificate, key };
}

/** Path of the key file that belongs to a certificate file. */
export function keyPathOf(certificatePath: string): string {
  return `${certificatePath.replace(/\.(crt|pem|cert)$/, "")}.key`;
}

/** Writes the certificate and its key. Writes neither if one of the files exists. */
export function writePair(
  path: string,
  certificate: X509Certificate,
  key: KeyObject,
  chain: readonly X509Certificate[] = [],
): void {
  const keyPath = keyPathOf(path);
  for (const each of [path, keyPath]) {
    if (existsSync(each)) fail(`${each} already exists and will not be overwritten`);
  }
  const directory = dirname(path);
  withFile("mkdir", directory, () => mkdirSync(directory, { recursive: true, mode: FOLDER_MODE }));
  withFile("open", keyPath, () => writeNewFile(keyPath, keyText(key)));
  writeCertificates(path, [certificate, ...chain]);
}

export function writeCertificates(path: string, certificates: readonly X509Certificate[]): void {
  withFile("open", path, () => writeNewFile(path, certificates.join(""), PUBLIC_MODE));
  // This also makes the name of a key beside it durable, and on macOS the data of both files.
  withFile("sync", dirname(path), () => platformFiles.syncDirectory(dirname(path)));
}

export function oneLine(name: string): string {
  return name.replaceAll("\n", ", ");
}

export function isIssuer(authority: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.issuer === authority.subject && certificate.verify(authority.publicKey);
}

/** Returns the certificates that must follow one that this authority has issued: none for a root. */
export function chainOf(flags: FlagSet, authority: X509Certificate): X509Certificate[] {
  return isIssuer(authority, authority) ? [] : readCertificates(authorityPaths(flags).certificate);
}

/**
 * Checks the other side's certificates after each successful handshake. Unlike etcd, the TLS
 * library accepts signatures with SHA-1.
 */
import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { nameProblem } from "./allowed-names.ts";
import { verifyFailure } from "./handshake-error.ts";
import { useOf } from "./issue-certificate.ts";
import { type RevocationList, revocationProblem } from "./revocation-list.ts";
import type { TlsFiles } from "./tls-files.ts";
import type { TlsMaterial } from "./tls-options.ts";

/** Returns etcd's error, or null if this connection may be used. */
export function certificateProblem(
  socket: TLSSocket,
  files: TlsFiles,
  revocations: RevocationList | null,
  chain = verifiedChain(socket),
): string | null {
  const revoked = revocations === null ? null : revocationProblem(chain, revocations);
  return signatureProblem(chain) ?? revoked ?? nameProblem(socket, files);
}

/**
 * Returns an error if the certificate of a dialed member is revoked, or null.
 *
 * etcd checks only the certificate that a member dials with, and only by its serial number. A member
 * that serves with a separate certificate may have that from another CA, whose serial numbers overlap
 * with the list. Such a cluster works with etcd, so the issuer must then match as well.
 */
export function serverRevocationProblem(
  chain: readonly X509Certificate[],
  files: TlsFiles,
  { revocations, context }: TlsMaterial,
): string | null {
  if (revocations === null || !context.requestCert || chain.length === 0) return null;
  const isSeparate = Boolean(files.clientCertFile) || useOf(chain[0]!) === "server";
  return revocationProblem(chain, revocations, isSeparate);
}

/** Greatest length of a chain, above that of the TLS library. */
const CHAIN_MAX = 100;

/**
 * Returns the other side's certificate and the intermediate ones, or nothing if none was verified.
 */
export function verifiedChain(socket: TLSSocket): X509Certificate[] {
  const chain = wholeChain(socket);
  return chain.length > 1 ? chain.slice(0, -1) : chain;
}

/** Like `verifiedChain`, but includes the certificate at the top. */
export function wholeChain(socket: TLSSocket): X509Certificate[] {
  return socket.authorized ? presentedChain(socket) : [];
}

/** Returns the other side's certificates even if they were rejected, so they may only be used for messages. */
export function presentedChain(socket: TLSSocket): X509Certificate[] {
  const chain: X509Certificate[] = [];
  let next = socket.getPeerX509Certificate() ?? undefined;
  for (; next !== undefined && chain.length <= CHAIN_MAX; next = issuerOf(next)) chain.push(next);
  return chain;
}

/** Returns undefined for a certificate that is trusted by itself. */
function issuerOf(certificate: X509Certificate): X509Certificate | undefined {
  return certificate.subject === certificate.issuer ? undefined : certificate.issuerCertificate;
}

/** Go's names of insecure signature algorithms by those of the TLS library. */
const INSECURE_SIGNATURES: Readonly<Record<string, string>> = {
  sha1WithRSAEncryption: "SHA1-RSA",
  sha1WithRSA: "SHA1-RSA",
  "ecdsa-with-SHA1": "ECDSA-SHA1",
  md5WithRSAEncryption: "MD5-RSA",
};

/**
 * Returns etcd's error if a certificate has an insecure signature, or null. That of the trusted
 * certificate does not count.
 */
export function signatureProblem(chain: readonly X509Certificate[]): string | null {
  for (const certificate of chain) {
    const algorithm = INSECURE_SIGNATURES[certificate.signatureAlgorithm ?? ""];
    const issuer = algorithm === undefined ? undefined : issuerOf(certificate);
    if (issuer === undefined) continue;
    const name = JSON.stringify(/^CN=(.*)$/m.exec(issuer.subject)?.[1] ?? "");
    return verifyFailure(
      `certificate signed by unknown authority (possibly because of "x509: cannot verify signature: ` +
        `insecure algorithm ${algorithm}" while trying to verify candidate authority certificate ${name})`,
    );
  }
  return null;
}

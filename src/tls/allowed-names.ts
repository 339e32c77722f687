/**
 * Checks --peer-cert-allowed-cn and --peer-cert-allowed-hostname: names that the other side's
 * certificate must have. As in etcd, both ends of a connection check each other.
 */
import { checkServerIdentity, type PeerCertificate, type TLSSocket } from "node:tls";
import type { TlsFiles } from "./tls-files.ts";

/** Returns etcd's error, or null if the certificate may be used. */
export function nameProblem(socket: TLSSocket, files: TlsFiles): string | null {
  const names = files.allowedCommonNames ?? [];
  const hosts = files.allowedHostnames ?? [];
  if (names.length === 0 && hosts.length === 0) return null;
  const certificate = socket.authorized ? socket.getPeerCertificate() : null;
  if (certificate?.subject === undefined) return REFUSED;
  // Of several common names, the last one counts.
  const commonName = [certificate.subject.CN].flat().at(-1) ?? "";
  const isAllowed =
    names.length > 0
      ? names.includes(commonName)
      : hosts.some((host) => isValidFor(certificate, host));
  return isAllowed ? null : REFUSED;
}

const REFUSED = "client certificate authentication failed";

/** Only alternative names count. The runtime would use the common name if none of them is a DNS name. */
function isValidFor({ subjectaltname }: PeerCertificate, host: string): boolean {
  return (
    checkServerIdentity(host, { subject: {}, subjectaltname } as PeerCertificate) === undefined
  );
}

/** Reads what a member presents and trusts when it connects to another member. */
import type { TLSSocket } from "node:tls";
import type { TlsFiles } from "./tls-files.ts";
import {
  readTlsFiles,
  systemAuthorities,
  type TlsContextOptions,
  type TlsMaterial,
} from "./tls-options.ts";
import { certificateProblem, serverRevocationProblem, verifiedChain } from "./verified-chain.ts";

/** Certificates for outgoing connections. */
export interface DialingTls {
  readonly files: TlsFiles;
  /**
   * Returns the options for one connection, so that the next one uses a new certificate. Throws
   * TlsConfigError.
   */
  clientOptions(): TlsContextOptions;
  /**
   * Checks the other side's certificate after the handshake. Returns an error if the connection may
   * not be used, or null.
   */
  admitOutgoing(socket: TLSSocket): string | null;
}

/** Reads the files for each connection. */
export function dialingTls(files: TlsFiles): DialingTls {
  let material: TlsMaterial;
  return {
    files,
    clientOptions() {
      material = readTlsFiles(files);
      return clientOptionsOf(material, files);
    },
    admitOutgoing: (socket) => outgoingProblem(socket, files, material),
  };
}

export function outgoingProblem(
  socket: TLSSocket,
  files: TlsFiles,
  material: TlsMaterial,
): string | null {
  const chain = verifiedChain(socket);
  return (
    certificateProblem(socket, files, null, chain) ??
    serverRevocationProblem(chain, files, material)
  );
}

/**
 * Returns the options. Without a trusted CA file the system's authorities are trusted, as in etcd.
 */
export function clientOptionsOf(
  { context, identity }: TlsMaterial,
  files: TlsFiles,
): TlsContextOptions {
  return {
    ...context,
    cert: identity.cert,
    key: identity.key,
    ca: context.ca ?? systemAuthorities(),
    requestCert: true,
    rejectUnauthorized: files.skipVerify !== true,
  };
}

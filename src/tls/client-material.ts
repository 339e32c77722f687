/** Reads what a member presents and trusts when it connects to another member. */
import type { TLSSocket } from "node:tls";
import type { TlsFiles } from "./tls-files.ts";
import {
  readTlsFiles,
  systemAuthorities,
  type TlsContextOptions,
  type TlsMaterial,
} from "./tls-options.ts";

/** Certificates for outgoing connections. */
export interface DialingTls {
  readonly files: TlsFiles;
  /**
   * Returns the options for one connection, so that the next one uses a new certificate. Throws
   * TlsConfigError.
   */
  clientOptions(): TlsContextOptions;
  /** Closes an established connection if its CA is later removed from the trusted CA file. */
  watchOutgoing?(socket: TLSSocket): void;
}

/** Reads the files for each connection. */
export function dialingTls(files: TlsFiles): DialingTls {
  return { files, clientOptions: () => clientOptionsOf(readTlsFiles(files), files) };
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

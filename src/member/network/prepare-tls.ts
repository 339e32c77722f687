/**
 * Prepares the certificates of a member before it starts: creates or finds self-signed ones, and
 * reads the files of all TLS listeners once, so that errors appear early.
 */
import { join } from "node:path";
import type { Expiry } from "../../api/index.ts";
import { fileErrorText } from "../../base/file-error-text.ts";
import type { RootLogger } from "../../io/bun/log/index.ts";
import type { Clock } from "../../io/index.ts";
import { CertificateReload, selfSignedFiles, TlsConfigError } from "../../tls/index.ts";
import { tlsFilesOf } from "../options-of-config.ts";
import type { Config } from "../settings/flag-table.ts";
import { isSecureUrl, parseFlagUrl } from "../settings/urls.ts";

const SIDES = ["peer", "client"] as const;
type Side = (typeof SIDES)[number];

/**
 * Certificates of the client and peer side, shared by the listeners and by connections to other
 * members. A side without TLS is absent.
 */
export interface MemberCertificates {
  client?: CertificateReload;
  peer?: CertificateReload;
}

export interface PreparedTls {
  /** Configuration with the paths of the self-signed certificates. */
  readonly config: Config;
  readonly certificates: MemberCertificates;
}

/** Returns the certificates, or the reason why the member cannot start. */
export function prepareTls(
  given: Config,
  clock: Clock,
  log: RootLogger,
): PreparedTls | { readonly failure: string } {
  let config = given;
  const certificates: MemberCertificates = {};
  for (const side of SIDES) {
    const made = withSelfSigned(config, side, clock, log);
    if ("failure" in made) return made;
    config = made;
    warnOfUnusedFiles(config, side, log);
    const read = readCertificates(config, side, clock, log);
    if (read instanceof CertificateReload) certificates[side] = read;
    else if (read !== null) return read;
  }
  return { config, certificates };
}

/**
 * Creates self-signed certificates for --auto-tls, which is ignored if certificates are given. Like
 * in etcd, the certificates of others are not checked.
 */
function withSelfSigned(
  config: Config,
  side: Side,
  clock: Clock,
  log: RootLogger,
): Config | { readonly failure: string } {
  const prefix = side === "peer" ? "peer-" : "";
  if (!config[`${prefix}auto-tls`]) return config;
  if (config[`${prefix}cert-file`] !== "" || config[`${prefix}key-file`] !== "") {
    log.warn(`ignoring ${side} auto TLS since certs given`);
    return { ...config, [`${prefix}auto-tls`]: false };
  }
  const unused = unusedWithSelfSigned(side);
  for (const name of Object.keys(unused) as (keyof typeof unused)[]) {
    if (String(config[name]) === String(unused[name])) continue;
    log.warn(
      `--${name} has no effect with --${prefix}auto-tls, because certificates are not verified`,
    );
  }
  const directory = join(config["data-dir"], "fixtures", side);
  const hosts = new Set(urlsOf(config, side).map(hostOf));
  hosts.delete("");
  try {
    const years = config["self-signed-cert-validity"];
    const files = selfSignedFiles(directory, [...hosts], years, clock, log);
    return {
      ...config,
      ...unused,
      [`${prefix}cert-file`]: files.certFile,
      [`${prefix}key-file`]: files.keyFile,
    };
  } catch (error) {
    const { path = directory, syscall = "open" } = error as NodeJS.ErrnoException;
    const why = fileErrorText(syscall, path, error);
    return { failure: `failed to get ${side} self-signed certs: ${why}` };
  }
}

/** Flags that check the certificates of others, with the values that turn them off. */
function unusedWithSelfSigned(side: Side) {
  return side === "peer"
    ? {
        "peer-client-cert-auth": false,
        "peer-trusted-ca-file": "",
        "peer-crl-file": "",
        "peer-cert-allowed-cn": [],
        "peer-cert-allowed-hostname": [],
        "peer-client-cert-file": "",
        "peer-client-key-file": "",
      }
    : {
        "client-cert-auth": false,
        "trusted-ca-file": "",
        "client-crl-file": "",
        "client-cert-allowed-cn": [],
        "client-cert-allowed-hostname": [],
        "client-cert-file": "",
        "client-key-file": "",
      };
}

function urlsOf(config: Config, side: Side): readonly string[] {
  return side === "peer"
    ? config["listen-peer-urls"]
    : [
        ...config["listen-client-urls"],
        ...config["listen-client-http-urls"],
        ...config["listen-metrics-urls"],
      ];
}

function hostOf(url: string): string {
  const parsed = parseFlagUrl(url);
  return "failure" in parsed ? "" : parsed.host;
}

/** Warns about certificates on a side without https URLs. Only the scheme turns TLS on. */
function warnOfUnusedFiles(config: Config, side: Side, log: RootLogger): void {
  const [schemes, prefix, urls] =
    side === "peer"
      ? (["HTTP", "peer-", config["listen-peer-urls"]] as const)
      : (["http or unix", "", config["listen-client-urls"]] as const);
  const hasFiles = config[`${prefix}cert-file`] !== "" || config[`${prefix}key-file`] !== "";
  const auth = `${prefix}client-cert-auth` as const;
  for (const url of urls.filter((text) => !isSecureUrl(text))) {
    const warn = (why: string): void =>
      log.warn(`scheme is ${schemes} while ${why}`, { [`${side}-url`]: url });
    if (hasFiles) warn("key and cert files are present; ignoring key and cert files");
    if (config[auth]) warn(`--${auth} is enabled; ignoring client cert auth for this URL`);
  }
}

/** Returns null when the certificates are not needed. */
function readCertificates(
  config: Config,
  side: Side,
  clock: Clock,
  log: RootLogger,
): CertificateReload | { readonly failure: string } | null {
  const files = tlsFilesOf(config, side);
  const isSecure = urlsOf(config, side).some(isSecureUrl);
  // A member whose peer listeners have no TLS may still connect to others with TLS.
  if (files === undefined || (!isSecure && side === "client")) return null;
  try {
    return new CertificateReload(files, clock, log.named("tls"));
  } catch (error) {
    if (!(error instanceof TlsConfigError)) throw error;
    if (isSecure) return { failure: error.message };
    log.warn("connecting to peers without a client certificate", { error: error.message });
    return null;
  }
}

/** Returns the expiry times of the certificates and related files of both sides. */
export function expiriesOf(certificates: MemberCertificates): Expiry[] {
  return (["client", "peer"] as const).flatMap((side) =>
    [...(certificates[side]?.material.expiries ?? [])].map(([of, timeMs]) => ({
      side,
      of,
      time: Math.floor(timeMs / 1000),
    })),
  );
}

export function hasUnusableTlsFiles({ client, peer }: MemberCertificates): boolean {
  return client?.hasUnusableFiles === true || peer?.hasUnusableFiles === true;
}

/** Server flags for the audit log, certificates and authentication. */
import { row } from "./flag-row.ts";

export const audit = [
  row(
    "audit-log",
    "string",
    "",
    "cairn: file for the audit log, with a JSON line for each write and change of users.",
  ),
  row("audit-log-prefix", "string", "", "cairn: audit only writes to keys with this prefix."),
  row("audit-log-users", "list", "", "cairn: audit only these users."),
  row("audit-log-methods", "list", "", "cairn: audit only these methods, such as Put,UserAdd."),
];

/** Reason why the gateway needs no client certificate. */
const GATEWAY_IDENTITY = "the JSON gateway is a part of the member and opens no connections to it";

export const security = [
  row("cert-file", "string", "", "Server certificate for clients."),
  row("key-file", "string", "", "Key of --cert-file."),
  row("client-cert-auth", "bool", "false", "Require and verify client certificates."),
  row("trusted-ca-file", "string", "", "CA for client certificates; makes them required."),
  row("client-crl-file", "string", "", "Revoked client certificates."),
  row("client-cert-allowed-cn", "list", "", "cairn: common names that clients may have."),
  row(
    "client-cert-allowed-hostname",
    "list",
    "",
    "Names of which a client certificate must have one.",
  ),
  row(
    "client-cert-file",
    "string",
    "",
    "Certificate of the JSON gateway as a client.",
    "ignored",
    GATEWAY_IDENTITY,
  ),
  row("client-key-file", "string", "", "Key of --client-cert-file.", "ignored", GATEWAY_IDENTITY),
  row("auto-tls", "bool", "false", "Create a self-signed server certificate for clients."),
  row("peer-cert-file", "string", "", "Certificate for peers."),
  row("peer-key-file", "string", "", "Key of --peer-cert-file."),
  row("peer-client-cert-auth", "bool", "false", "Require and verify peer certificates."),
  row("peer-trusted-ca-file", "string", "", "CA for peer certificates."),
  row("peer-cert-allowed-cn", "list", "", "Common names that peers may have."),
  row("peer-cert-allowed-hostname", "list", "", "Names that peers may have."),
  row("peer-client-cert-file", "string", "", "Certificate for outgoing peer connections."),
  row("peer-client-key-file", "string", "", "Key of --peer-client-cert-file."),
  row("peer-auto-tls", "bool", "false", "Create a self-signed certificate for peers."),
  row("peer-crl-file", "string", "", "Revoked peer certificates."),
  row(
    "peer-skip-client-san-verification",
    "bool",
    "false",
    "Do not check the addresses of peers against their certificates.",
  ),
  row("self-signed-cert-validity", "uint", "1", "Validity of self-signed certificates in years."),
  row(
    "certificate-check-interval",
    "duration",
    "25s",
    "cairn: time between checks that the certificates of open connections are still valid; 0 for never.",
  ),
  row("cipher-suites", "list", "", "TLS cipher suites by their Go names."),
  row("tls-min-version", "string", "TLS1.2", "TLS1.2 or TLS1.3."),
  row("tls-max-version", "string", "", "TLS1.2 or TLS1.3."),
  row("cors", "origins", "*", "Origins from which browsers may send requests."),
  row("host-whitelist", "list", "*", "Host names accepted on plain HTTP."),
  row(
    "auth-token",
    "string",
    "simple",
    "Type of auth tokens: 'simple', '' for none, or 'jwt,sign-method=RS256,priv-key=FILE,ttl=5m'.",
  ),
  row("auth-token-ttl", "uint", "300", "Lifetime of an unused simple token in seconds."),
  row("bcrypt-cost", "uint", "10", "Cost of password hashing."),
];

/** Server flags for the audit log, certificates and authentication. */
import { clusterWide, needsUnit, row } from "./flag-row.ts";

export const audit = [
  clusterWide(
    "note",
    row(
      "audit-log",
      "operator",
      "string",
      "",
      "cairn: path to the audit log, which has one JSON line for each write and each change to users.",
    ),
  ),
  row(
    "audit-log-prefix",
    "operator",
    "string",
    "",
    "cairn: audit a write only if it affects keys with this prefix.",
  ),
  row("audit-log-users", "operator", "list", "", "cairn: audit only these users."),
  row(
    "audit-log-methods",
    "operator",
    "list",
    "",
    "cairn: audit only these methods, such as Put,UserAdd.",
  ),
];

/** Reason why the gateway needs no client certificate. */
const GATEWAY_IDENTITY =
  "the JSON gateway runs inside the member and does not connect to it as a client";

export const security = [
  row(
    "cert-file",
    "public",
    "string",
    "",
    "Path to the TLS server certificate for client connections.",
  ),
  row("key-file", "public", "string", "", "Path to the private key for --cert-file."),
  clusterWide(
    "note",
    row("client-cert-auth", "public", "bool", "false", "Require and verify client certificates."),
  ),
  row(
    "trusted-ca-file",
    "public",
    "string",
    "",
    "Path to the CA bundle for verifying client certificates. " +
      "Setting it makes client certificates mandatory.",
  ),
  row(
    "client-crl-file",
    "public",
    "string",
    "",
    "Path to the revocation list (CRL) for client certificates.",
  ),
  row(
    "client-cert-allowed-cn",
    "operator",
    "list",
    "",
    "cairn: allowed common names (CN) of client certificates.",
  ),
  row(
    "client-cert-allowed-hostname",
    "operator",
    "list",
    "",
    "Allowed host names; a client certificate must be valid for one of them.",
  ),
  row(
    "client-cert-file",
    "public",
    "string",
    "",
    "Path to the client certificate of the JSON gateway.",
    "ignored",
    GATEWAY_IDENTITY,
  ),
  row(
    "client-key-file",
    "public",
    "string",
    "",
    "Path to the private key for --client-cert-file.",
    "ignored",
    GATEWAY_IDENTITY,
  ),
  row(
    "auto-tls",
    "public",
    "bool",
    "false",
    "Generate a self-signed server certificate for client connections.",
  ),
  row(
    "peer-cert-file",
    "public",
    "string",
    "",
    "Path to the TLS certificate for peer connections.",
  ),
  row("peer-key-file", "public", "string", "", "Path to the private key for --peer-cert-file."),
  clusterWide(
    "note",
    row(
      "peer-client-cert-auth",
      "public",
      "bool",
      "false",
      "Require and verify peer certificates.",
    ),
  ),
  row(
    "peer-trusted-ca-file",
    "public",
    "string",
    "",
    "Path to the CA bundle for verifying peer certificates.",
  ),
  row(
    "peer-cert-allowed-cn",
    "operator",
    "list",
    "",
    "Allowed common names (CN) of peer certificates.",
  ),
  row(
    "peer-cert-allowed-hostname",
    "operator",
    "list",
    "",
    "Allowed host names; a peer certificate must be valid for one of them.",
  ),
  row(
    "peer-client-cert-file",
    "public",
    "string",
    "",
    "Path to the client certificate for outgoing peer connections.",
  ),
  row(
    "peer-client-key-file",
    "public",
    "string",
    "",
    "Path to the private key for --peer-client-cert-file.",
  ),
  row(
    "peer-auto-tls",
    "public",
    "bool",
    "false",
    "Generate a self-signed certificate for peer connections.",
  ),
  row(
    "peer-crl-file",
    "public",
    "string",
    "",
    "Path to the revocation list (CRL) for peer certificates.",
  ),
  row(
    "peer-skip-client-san-verification",
    "public",
    "bool",
    "false",
    "Do not check the addresses of peers against their certificates.",
  ),
  row(
    "self-signed-cert-validity",
    "public",
    "uint",
    "1",
    "Validity period of self-signed certificates in years.",
  ),
  needsUnit(
    { min: 10, example: "25s" },
    row(
      "certificate-check-interval",
      "public",
      "duration",
      "25s",
      "cairn: interval between checks that the certificates of open " +
        "connections are still valid; 0 disables the checks.",
    ),
  ),
  row("cipher-suites", "public", "list", "", "Allowed TLS cipher suites, by their Go names."),
  row("tls-min-version", "public", "string", "TLS1.2", "Minimum TLS version: TLS1.2 or TLS1.3."),
  row("tls-max-version", "public", "string", "", "Maximum TLS version: TLS1.2 or TLS1.3."),
  row(
    "cors",
    "public",
    "origins",
    "*",
    "Origins from which browsers may send requests. If it is not set and authentication is off, " +
      "only the member's own pages and those on localhost may.",
  ),
  row(
    "host-whitelist",
    "public",
    "list",
    "*",
    "Allowed values of the Host header in HTTP requests without TLS.",
  ),
  row(
    "auth-token",
    "operator",
    "string",
    "simple",
    "Type of auth tokens: 'simple', '' for none, or 'jwt,sign-method=RS256,priv-key=FILE,ttl=5m'.",
  ),
  clusterWide(
    "note",
    row(
      "auth-token-ttl",
      "public",
      "seconds",
      "300",
      "Seconds, or a duration, after which an unused simple token expires.",
    ),
  ),
  clusterWide(
    "note",
    row("bcrypt-cost", "public", "uint", "10", "bcrypt cost factor for hashing passwords."),
  ),
];

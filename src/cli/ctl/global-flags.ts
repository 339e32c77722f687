/** Flags of all etcdctl commands, with etcd's names and defaults. */
import {
  boolFlag,
  durationFlag,
  type FlagSpec,
  outputVersionFlag,
  secretFlag,
  sizeFlag,
  stringFlag,
} from "../args/index.ts";

const OUTPUT_FORMATS = "fields, json, protobuf, simple, table";

export const GLOBAL_FLAGS: readonly FlagSpec[] = (
  [
    {
      name: "endpoints",
      kind: "list",
      default: "127.0.0.1:2379",
      usage:
        "comma-separated endpoints of the members, or the directory or bucket of an embedded store",
    },
    boolFlag("debug", "write client debug logs to standard error"),
    {
      name: "write-out",
      shorthand: "w",
      kind: "string",
      default: "simple",
      usage: `output format (${OUTPUT_FORMATS})`,
    },
    outputVersionFlag,
    boolFlag("hex", "print keys and values in hexadecimal"),
    durationFlag("dial-timeout", "timeout for each connection attempt (0: no limit)", "2s"),
    durationFlag(
      "command-timeout",
      "timeout for short-running commands, not counting the time to connect",
      "5s",
    ),
    durationFlag(
      "keepalive-time",
      "interval between keepalive pings on an active connection",
      "2s",
    ),
    durationFlag("keepalive-timeout", "timeout for the response to a keepalive ping", "6s"),
    {
      ...boolFlag("insecure-transport", "connect without TLS, except to https endpoints"),
      default: "true",
    },
    {
      ...boolFlag(
        "insecure-discovery",
        "accept DNS SRV records that point to endpoints without TLS",
      ),
      default: "true",
    },
    boolFlag(
      "insecure-skip-tls-verify",
      "skip verification of server certificates (for tests only)",
    ),
    sizeFlag(
      "max-request-bytes",
      "maximum size of a request (0: the member's limit, but 2 MiB for etcd's commands under the name etcdctl)",
    ),
    sizeFlag("max-recv-bytes", "maximum size of a response in bytes (0: 2 GiB)"),
    secretFlag("auth-jwt-token", "authentication token to use instead of a user name and password"),
    stringFlag("cert", "TLS client certificate file"),
    stringFlag("key", "TLS client key file"),
    stringFlag("cacert", "CA bundle for verifying server certificates"),
    secretFlag("user", "user name, or name:password; prompts for the password if it is not given"),
    secretFlag("password", "password of the user; if set, --user must contain only the name"),
    {
      ...stringFlag("discovery-srv", "domain whose DNS SRV records list the members"),
      shorthand: "d",
    },
    stringFlag("discovery-srv-name", "suffix of the service name in the DNS SRV records"),
  ] as FlagSpec[]
).map((flag) => ({ ...flag, persistent: true }));

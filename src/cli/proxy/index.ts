/** `etcd gateway` and `etcd grpc-proxy`: separate programs between clients and a cluster. */
import { BunClock, BunDisk, newBunDigest } from "../../io/bun/index.ts";
import { createLogger } from "../../io/bun/log/index.ts";
import {
  boolFlag,
  type Command,
  cobraHelp,
  durationFlag,
  ExitCode,
  type FlagSpec,
  type Program,
  runCommand,
  stringFlag,
} from "../args/index.ts";
import { processIo } from "../process-io.ts";
import { onInterrupt } from "../signals.ts";
import type { ProxyContext } from "./context.ts";
import { runGateway } from "./gateway.ts";
import { runGrpcProxy } from "./grpc-proxy.ts";

function numberFlag(name: string, usage: string, value: number): FlagSpec {
  return { name, kind: "uint64", default: String(value), usage };
}

const endpoints: FlagSpec = {
  name: "endpoints",
  kind: "list",
  default: "127.0.0.1:2379",
  usage: "comma-separated endpoints of the members",
};

const DISCOVERY_FLAGS = [
  stringFlag("discovery-srv", "domain whose DNS SRV records list the members"),
  stringFlag("discovery-srv-name", "suffix of the service name in the DNS SRV records"),
  boolFlag("insecure-discovery", "accept DNS SRV records that point to endpoints without TLS"),
];

const LISTEN_FLAG = stringFlag("listen-addr", "address to listen on", "127.0.0.1:23790");

const gatewayFlags = [
  endpoints,
  LISTEN_FLAG,
  ...DISCOVERY_FLAGS,
  durationFlag("retry-delay", "delay before a failed endpoint is retried", "1m0s"),
  stringFlag(
    "trusted-ca-file",
    "CA bundle for verifying members that are discovered through DNS, even with --insecure-discovery",
  ),
];

const CLUSTER_SIDE = [
  stringFlag("cacert", "CA bundle for verifying the members' certificates"),
  stringFlag("cert", "TLS client certificate file for connections to members"),
  stringFlag("key", "TLS client key file for connections to members"),
  boolFlag(
    "insecure-skip-tls-verify",
    "skip verification of the members' certificates (for tests only)",
  ),
  durationFlag(
    "dial-keepalive-time",
    "interval between keepalive pings to members (0: no pings)",
    "0s",
  ),
  durationFlag(
    "dial-keepalive-timeout",
    "timeout for the response to a keepalive ping to a member",
    "20s",
  ),
  boolFlag("permit-without-stream", "accepted for compatibility with etcd; has no effect"),
  durationFlag(
    "endpoints-auto-sync-interval",
    "interval between updates of the member list (0: never)",
    "0s",
  ),
  {
    ...numberFlag(
      "max-send-bytes",
      "maximum size of a request to the cluster, in bytes",
      1_572_864,
    ),
    unit: "bytes" as const,
  },
  {
    ...numberFlag(
      "max-recv-bytes",
      "maximum size of a response from the cluster, in bytes",
      2_147_483_647,
    ),
    unit: "bytes" as const,
  },
];

const CLIENT_SIDE = [
  stringFlag("cert-file", "TLS server certificate file for client connections"),
  stringFlag("key-file", "TLS server key file for client connections"),
  stringFlag(
    "trusted-ca-file",
    "CA bundle for verifying client certificates; requires --cert-file",
  ),
  stringFlag("client-crl-file", "certificate revocation list (CRL) for client certificates"),
  boolFlag("auto-tls", "create a self-signed server certificate"),
  numberFlag(
    "self-signed-cert-validity",
    "validity period of the self-signed certificate in years",
    1,
  ),
  stringFlag("data-dir", "directory for the self-signed certificate", "default.proxy"),
  {
    ...stringFlag("listen-cipher-suites", "allowed TLS cipher suites, by their Go names"),
    kind: "list",
  },
  stringFlag("tls-min-version", "minimum TLS version: TLS1.2 or TLS1.3", "TLS1.2"),
  stringFlag("tls-max-version", "maximum TLS version: TLS1.2 or TLS1.3"),
  numberFlag(
    "max-concurrent-streams",
    "maximum number of streams on a client connection",
    4_294_967_295,
  ),
  durationFlag(
    "grpc-keepalive-min-time",
    "minimum interval that a client must wait between keepalive pings",
    "5s",
  ),
  durationFlag("grpc-keepalive-interval", "interval between keepalive pings to a client", "2h0m0s"),
  durationFlag(
    "grpc-keepalive-timeout",
    "timeout for the response to a keepalive ping to a client",
    "20s",
  ),
  stringFlag("metrics-addr", "additional URL for metrics and health checks"),
] as const;

const grpcProxyFlags: FlagSpec[] = [
  endpoints,
  LISTEN_FLAG,
  ...DISCOVERY_FLAGS,
  ...CLUSTER_SIDE,
  ...CLIENT_SIDE,
  stringFlag("namespace", "prefix to add to all keys in client requests"),
  stringFlag(
    "advertise-client-url",
    "address of this proxy in the member list that clients receive; unless set, it follows --listen-addr",
    "127.0.0.1:23790",
  ),
  stringFlag(
    "resolver-prefix",
    "key prefix, inside --namespace, under which the proxies of a group register themselves",
  ),
  {
    ...numberFlag(
      "resolver-ttl",
      "TTL of the registration in seconds; a stopped proxy leaves the member list after this time",
      0,
    ),
    unit: "seconds" as const,
  },
  boolFlag(
    "experimental-serializable-ordering",
    "ensure that serializable reads never return an older revision than a previous read",
  ),
  stringFlag("experimental-leasing-prefix", "accepted for compatibility with etcd; has no effect"),
  boolFlag("experimental-enable-grpc-logging", "log all requests and responses, including values"),
  boolFlag("enable-pprof", "accepted for compatibility with etcd; has no effect"),
  boolFlag("debug", "enable debug logging"),
];

const root: Command<ProxyContext> = {
  name: "etcd",
  short: "Runs a proxy between clients and a cluster",
  commands: [
    {
      name: "gateway",
      short: "Forwards TCP connections to a cluster",
      commands: [
        { name: "start", short: "Starts the gateway", flags: gatewayFlags, run: runGateway },
      ],
    },
    {
      name: "grpc-proxy",
      short: "Forwards gRPC requests to a cluster and coalesces identical watches",
      commands: [
        { name: "start", short: "Starts the proxy", flags: grpcProxyFlags, run: runGrpcProxy },
      ],
    },
  ],
};

export const proxyProgram: Program<ProxyContext> = {
  root,
  helpText: cobraHelp,
  usageStream: "stderr",
};

export async function runProxy(args: readonly string[]): Promise<number> {
  const io = processIo();
  const level = args.includes("--debug") ? "debug" : "info";
  const context: ProxyContext = {
    io,
    environment: process.env,
    output: "3.7",
    clock: new BunClock(),
    disk: new BunDisk(),
    newDigest: newBunDigest,
    onInterrupt,
    log: createLogger({ level, format: "json", outputs: ["stderr"] }),
  };
  const code = await runCommand(proxyProgram, args, context, io);
  // etcd's server exits with 1 for bad arguments, unlike etcdctl.
  return code === ExitCode.badArguments ? ExitCode.error : code;
}

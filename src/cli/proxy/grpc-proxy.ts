/** `grpc-proxy start`: connects a listener, a client of the cluster, and the proxy of src/cli/proxy/grpc. */
import { X509Certificate } from "node:crypto";
import { utf8 } from "../../base/bytes.ts";
import { Client } from "../../client/index.ts";
import {
  GrpcServer,
  handledMethods,
  inflateGzip,
  Listener,
  type ListenerOptions,
  limitsWithStreams,
  OutputPool,
} from "../../http/index.ts";
import { Background } from "../../io/index.ts";
import { commonNameOf } from "../../tls/index.ts";
import { badArguments, ExitCode, ExitError, type FlagSet } from "../args/index.ts";
import { downgradeTest } from "../ctl/tls-downgrade.ts";
import { tlsOptions } from "../ctl/tls-flags.ts";
import type { ProxyContext } from "./context.ts";
import { interrupted, proxyEndpoints } from "./endpoints.ts";
import { GrpcProxy, loggedHandler } from "./grpc/index.ts";
import { listenAddress, listenFailure, metricsAddress } from "./listen-addresses.ts";
import { proxyPages } from "./proxy-pages.ts";
import { Registration } from "./registration.ts";
import { serverTls } from "./server-tls.ts";

const STOP_MS = 2000;
const SYNC_MS_MAX = 5000;

/** Flags of etcd's proxy that have no effect here, each with the reason. */
const NOT_NEEDED: Readonly<Record<string, string>> = {
  "experimental-leasing-prefix": "the proxy does not use leases to cache serializable reads",
  "permit-without-stream":
    "members disconnect a client that sends pings while it has no active request",
  "enable-pprof": "Go profiles are not available",
};

export async function runGrpcProxy(context: ProxyContext, flags: FlagSet): Promise<void> {
  const { clock, log } = context;
  for (const [name, why] of Object.entries(NOT_NEEDED)) {
    if (flags.changed(name)) log.warn(`--${name} has no effect in cairn: ${why}`);
  }
  const address = listenAddress(flags.text("listen-addr"));
  const metrics = flags.text("metrics-addr");
  const addresses = [address, ...(metrics === "" ? [] : [metricsAddress(metrics)])];
  const endpoints = await proxyEndpoints(context, flags);
  if (endpoints.length === 0) {
    throw new ExitError(ExitCode.error, "etcdclient: no available endpoints");
  }
  const client = openClient(context, flags, endpoints);
  const registration = new Registration(context, flags, client);
  const background = new Background(clock);
  const proxy = new GrpcProxy({
    client,
    clock,
    background,
    namespace: utf8(flags.text("namespace")),
    isOrdered: flags.flag("experimental-serializable-ordering"),
    members: () => registration.members(),
  });
  const logsCalls = flags.flag("experimental-enable-grpc-logging");
  const grpc = new GrpcServer({
    clock,
    methods: handledMethods((row) => {
      const handler = proxy.handlerOf(row);
      return logsCalls ? loggedHandler(row, handler, log) : handler;
    }),
    inflate: inflateGzip,
  });
  const fetch = proxyPages({ client, counters: proxy.counters, endpoints });
  const listeners = makeListeners(context, flags, { grpc, fetch, background });
  const stopped = interrupted(context);
  for (const [i, listener] of listeners.entries()) {
    await listener.start().catch((error) => {
      throw listenFailure(addresses[i]!, error);
    });
  }
  registration.start();
  const stopSyncing = syncEndpoints(context, flags, client);
  log.info("started gRPC proxy", { address: flags.text("listen-addr") });
  await stopped;
  stopSyncing();
  await registration.stop();
  client.close();
  await Promise.all(listeners.map((listener) => listener.stop(STOP_MS)));
}

function openClient(context: ProxyContext, flags: FlagSet, endpoints: string[]): Client {
  // The proxy has no flag --insecure-transport; etcdctl's TLS options need its value.
  const own = {
    changed: (name: string) => flags.changed(name),
    text: (name: string) => flags.text(name),
    flag: (name: string) => name === "insecure-transport" || flags.flag(name),
  } as FlagSet;
  const tls = tlsOptions(own);
  refuseNamed(tls?.cert, flags.text("cert"));
  return new Client({
    clock: context.clock,
    endpoints,
    ...(tls === undefined ? {} : { tls }),
    keepaliveTimeMs: flags.number("dial-keepalive-time"),
    keepaliveTimeoutMs: flags.number("dial-keepalive-timeout"),
    sendBytesMax: flags.number("max-send-bytes"),
    receiveBytesMax: flags.number("max-recv-bytes"),
    onDialFailed: (endpoint, error) =>
      context.log.warn("failed to connect to a member", { endpoint, error }),
  });
}

/**
 * Refuses a client certificate with a common name, because members would treat every client of the
 * proxy as the user of that name (etcd#11970).
 */
function refuseNamed(certificate: string | undefined, path: string): void {
  if (certificate === undefined) return;
  const name = commonNameOf(new X509Certificate(certificate));
  if (name === "") return;
  const hint = "run `cairn cert issue proxy` to create a certificate that has no common name";
  badArguments(`cert has non empty Common Name (${name}): ${path}; ${hint}`);
}

function makeListeners(
  context: ProxyContext,
  flags: FlagSet,
  { grpc, fetch, background }: Required<Pick<ListenerOptions, "grpc" | "fetch" | "background">>,
): Listener[] {
  const { clock, log: logger } = context;
  const address = flags.text("listen-addr");
  const tls = serverTls(context, flags, address);
  const common = {
    clock,
    background,
    logger,
    fetch,
    ...(tls === null ? {} : { tls }),
    pool: new OutputPool(),
    limits: limitsWithStreams(flags.number("max-concurrent-streams")),
    keepalive: {
      minIntervalMs: flags.number("grpc-keepalive-min-time"),
      permitWithoutStream: false,
      intervalMs: flags.number("grpc-keepalive-interval"),
      timeoutMs: flags.number("grpc-keepalive-timeout"),
    },
  };
  const url = `${tls === null ? "http" : "https"}://${address}`;
  const metrics = flags.text("metrics-addr");
  const listeners = [new Listener({ ...common, url, grpc })];
  if (metrics !== "") listeners.push(new Listener({ ...common, url: metrics }));
  return listeners;
}

/** Updates the endpoints from the cluster's member list at a fixed interval. */
function syncEndpoints({ clock, log }: ProxyContext, flags: FlagSet, client: Client): () => void {
  const intervalMs = flags.number("endpoints-auto-sync-interval");
  if (intervalMs <= 0) return () => {};
  // The proxy passes on the passwords and tokens of its clients.
  const isDowngrade = downgradeTest(client.options.endpoints, client.options.tls);
  const sync = async (): Promise<void> => {
    try {
      const { members } = await client.cluster.memberList({}, { timeoutMs: SYNC_MS_MAX });
      const voters = members.filter(({ isLearner }) => !isLearner);
      const urls = voters.flatMap((each) => each.clientURLs).filter((url) => !isDowngrade(url));
      if (urls.length > 0) client.setEndpoints(urls);
    } catch (error) {
      log.warn("failed to update the member list", { error: (error as Error).message });
    }
    timer = clock.setTimer(intervalMs, sync);
  };
  let timer = clock.setTimer(intervalMs, sync);
  return () => timer.cancel();
}

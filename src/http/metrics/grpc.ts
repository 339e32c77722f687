/**
 * Metrics of etcd's gRPC middleware, from the counters of gRPC and the gateway. Every method has
 * its series from the start, so that rates see the first failure; those of locks and elections
 * appear with their first call.
 */
import { GRPC_CODE_NAMES, METHODS } from "../../api/index.ts";
import { Histogram, Labelled, type MetricsRegistry, type Sample } from "../../base/metrics.ts";
import { addLabelled } from "./instruments.ts";

/** Counters of gRPC, by the method's place in `methods`. */
export interface GrpcCallCounts {
  readonly methods: readonly {
    readonly service: string;
    readonly name: string;
    readonly kind: string;
  }[];
  readonly started: Float64Array;
  /** Number of calls at method * number of codes + code. */
  readonly handled: Float64Array;
  readonly messagesReceived: Float64Array;
  readonly messagesSent: Float64Array;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

/** Buckets of grpc_server_handling_seconds, the Prometheus library's own. */
const HANDLING_BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];
const METHOD_LABELS = ["grpc_method", "grpc_service", "grpc_type"];

interface CountedMethod {
  readonly labels: readonly string[];
  /** Place in the counters, or -1 for a method that is not served. */
  readonly index: number;
  readonly isShownUnused: boolean;
}

/** Durations of calls, for --metrics extensive. */
export class CallDurations {
  readonly series = new Labelled(() => new Histogram(HANDLING_BUCKETS));

  observe(method: { service: string; name: string; kind: string }, seconds: number): void {
    this.series.with(method.name, method.service, grpcType(method.kind)).observe(seconds);
  }
}

export function addGrpcFamilies(
  registry: MetricsRegistry,
  counts: GrpcCallCounts,
  durations: CallDurations | null,
): void {
  const methods = countedMethods(counts);
  const perMethod = (name: string, help: string, values: Float64Array): void => {
    registry.add({
      name,
      kind: "counter",
      help,
      labelNames: METHOD_LABELS,
      collect: () =>
        methods
          .filter((method) => isShown(method, counts))
          .map(({ labels, index }) => ({ labels, value: values[index] ?? 0 })),
    });
  };
  perMethod("grpc_server_started_total", "Calls started.", counts.started);
  perMethod("grpc_server_msg_received_total", "Messages received.", counts.messagesReceived);
  perMethod("grpc_server_msg_sent_total", "Messages sent.", counts.messagesSent);
  // These are most of the page's series, so their labels are built only once.
  const handledLabels = methods.map(({ labels }) =>
    GRPC_CODE_NAMES.map((code) => [code, ...labels]),
  );
  registry.add({
    name: "grpc_server_handled_total",
    kind: "counter",
    help: "Completed calls, by status code.",
    labelNames: ["grpc_code", ...METHOD_LABELS],
    collect: () =>
      methods.flatMap((method, i) =>
        isShown(method, counts) ? handledSamples(method, handledLabels[i]!, counts) : [],
      ),
  });
  addBytes(registry, "received", () => counts.receivedBytes);
  addBytes(registry, "sent", () => counts.sentBytes);
  if (durations === null) return;
  addLabelled(
    registry,
    ["grpc_server_handling_seconds", "histogram", "Latency of calls."],
    METHOD_LABELS,
    durations.series,
  );
}

function addBytes(registry: MetricsRegistry, way: string, read: () => number): void {
  registry.add({
    name: `etcd_network_client_grpc_${way}_bytes_total`,
    kind: "counter",
    help: `Bytes of gRPC messages ${way}.`,
    labelNames: [],
    collect: () => [{ labels: [], value: read() }],
  });
}

function countedMethods(counts: GrpcCallCounts): CountedMethod[] {
  const indexes = new Map(
    counts.methods.map((row, index) => [`${row.service}/${row.name}`, index]),
  );
  const methods: CountedMethod[] = METHODS.map((row) => {
    const kind = row.clientStream ? "bidiStream" : row.serverStream ? "serverStream" : "unary";
    const key = `${row.service}/${row.name}`;
    const index = indexes.get(key) ?? -1;
    indexes.delete(key);
    const isShownUnused = row.service.startsWith("etcdserverpb.");
    return { labels: [row.name, row.service, grpcType(kind)], index, isShownUnused };
  });
  for (const index of indexes.values()) {
    const { service, name, kind } = counts.methods[index]!;
    methods.push({ labels: [name, service, grpcType(kind)], index, isShownUnused: true });
  }
  return methods;
}

function isShown(method: CountedMethod, counts: GrpcCallCounts): boolean {
  return method.isShownUnused || (counts.started[method.index] ?? 0) > 0;
}

function handledSamples(
  { index }: CountedMethod,
  labelsByCode: readonly (readonly string[])[],
  counts: GrpcCallCounts,
): Sample[] {
  return labelsByCode.map((labels, code) => ({
    labels,
    value: counts.handled[index * GRPC_CODE_NAMES.length + code] ?? 0,
  }));
}

function grpcType(kind: string): string {
  return kind.replace("Stream", "_stream");
}

export type { ConsoleOptions } from "./console/index.ts";
export type { FetchHandler, RequestInfo } from "./fetch/fetch-handler.ts";
export { sizedResponse } from "./fetch/sized-response.ts";
export type { GrpcPeer } from "./grpc/index.ts";
export {
  bindMethods,
  CODE_COUNT,
  GrpcCounters,
  GrpcHealth,
  GrpcServer,
  handledMethods,
} from "./grpc/index.ts";
export type { Http2Limits, KeepaliveOptions } from "./http2/index.ts";
export {
  ByteBudget,
  DEFAULT_HTTP2_LIMITS,
  DEFAULT_KEEPALIVE,
  limitsWithStreams,
  OutputPool,
} from "./http2/index.ts";
export type { CallCounters } from "./json/index.ts";
export { jsonBytesMax } from "./json/request-body.ts";
export { LargeTransactions } from "./large-transactions.ts";
export { parseListenUrl } from "./listener/address.ts";
export { EndedConnections } from "./listener/ended-connections.ts";
export type { UpgradeHandler, UpgradeRequest } from "./listener/first-bytes.ts";
export { inflateGzip } from "./listener/inflate.ts";
export type { ListenerOptions } from "./listener/listener.ts";
export { Listener } from "./listener/listener.ts";
export type { NamedExpiry } from "./metrics/certificates.ts";
export { CallDurations, type GrpcCallCounts } from "./metrics/grpc.ts";
export { ProbeCounters } from "./metrics/probes.ts";
export { createMetricsRenderer } from "./metrics/renderer.ts";
export type { TopCaller } from "./pages/debug-top.ts";
export type { HealthCounters } from "./pages/health.ts";
export type { MemberView } from "./rest/operation.ts";

export { loggedHandler } from "./call-log.ts";
export type { ProxyCounters } from "./counters.ts";
export { GrpcProxy } from "./grpc-proxy.ts";

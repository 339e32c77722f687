export { isGrpcRequest } from "./call-plan.ts";
export { CODE_COUNT, GrpcCounters } from "./counters.ts";
export { GrpcHealth } from "./grpc-health.ts";
export type { GrpcPeer } from "./grpc-peer.ts";
export type { GrpcServerOptions } from "./grpc-server.ts";
export { GrpcServer } from "./grpc-server.ts";
export type { GrpcMethod } from "./method-table.ts";
export { bindMethods, handledMethods, MethodTable } from "./method-table.ts";
export { UNIT_MS } from "./timeout.ts";

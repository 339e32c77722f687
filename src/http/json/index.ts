export { callContext, tokenOf } from "./call-context.ts";
export type { CallCounters } from "./call-counters.ts";
export { mayUseCertificate } from "./certificate-use.ts";
export { gatewayPart } from "./gateway.ts";
export { HeldBytes } from "./held-bytes.ts";
export { errorResponse, gatewayError, httpStatus } from "./http-status.ts";
export { awaitTurn, estimateOperations } from "./large-body.ts";
export { jsonBytesMax, readBody } from "./request-body.ts";

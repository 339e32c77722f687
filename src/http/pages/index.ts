/** Apart from ../index.ts, because a start need not load these files. */
export type { Part } from "../fetch/part.ts";
export { gatewayPart } from "../json/index.ts";
export { accessPart } from "./access-control.ts";
export { createApplication } from "./application.ts";
export { debugTopPart } from "./debug-top.ts";
export { debugVarsPart } from "./debug-vars.ts";
export { healthPart } from "./health.ts";
export { metricsPart } from "./metrics.ts";
export { versionPart } from "./version.ts";

import { type CallContext, EtcdError } from "../../api/index.ts";
import type { RequestInfo } from "../fetch/fetch-handler.ts";
import { callContext } from "../json/index.ts";

/** Identifies the caller of a page by a token or a client certificate. */
export function pageContext(
  request: Request,
  info: RequestInfo,
  nowMs: () => number,
): CallContext | EtcdError {
  const context = callContext(request.headers, info, nowMs, true);
  if (context instanceof EtcdError) return context;
  return { ...context, isCairnClient: true };
}

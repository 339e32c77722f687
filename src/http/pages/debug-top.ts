/**
 * Serves /debug/top: clients and keys that keep the member busy. The member decides whether the
 * caller may see it.
 */
import { Hono } from "hono";
import {
  type CallContext,
  EtcdError,
  type RejectionObserver,
  type TopReport,
} from "../../api/index.ts";
import type { Clock } from "../../io/index.ts";
import type { ConnectionInfo, RequestInfo } from "../fetch/fetch-handler.ts";
import type { Part } from "../fetch/part.ts";
import { sizedResponse } from "../fetch/sized-response.ts";
import { errorResponse } from "../json/index.ts";
import { pageContext } from "./page-context.ts";

export interface TopCaller {
  readonly context: CallContext;
  /** True if the caller is on the member's machine, or has a verified certificate. */
  readonly isTrusted: boolean;
}

export type ReadTop = (caller: TopCaller, done: (report: TopReport | EtcdError) => void) => void;

/** Loopback addresses, and unix sockets. */
const OWN_MACHINE = /^(?:127\.|\[::1\]|\[::ffff:127\.|@)/i;

export function topCaller(
  context: CallContext,
  { isVerified, peerAddress }: ConnectionInfo,
): TopCaller {
  return { context, isTrusted: isVerified || OWN_MACHINE.test(peerAddress) };
}

export function debugTopPart(clock: Clock, readTop: ReadTop, rejections?: RejectionObserver): Part {
  const part: Part = new Hono();
  return part.get("/debug/top", ({ req, env }) =>
    debugTopPage(req.raw, env, clock, readTop, rejections),
  );
}

async function debugTopPage(
  request: Request,
  info: RequestInfo,
  clock: Clock,
  readTop: ReadTop,
  rejections: RejectionObserver | undefined,
): Promise<Response> {
  const context = pageContext(request, info, () => clock.monotonicMs());
  if (context instanceof EtcdError) return errorResponse(context);
  const report = await new Promise<TopReport | EtcdError>((done) =>
    readTop(topCaller(context, info), done),
  );
  if (report instanceof EtcdError) {
    rejections?.note("GET /debug/top", context, report);
    return errorResponse(report);
  }
  const type = "application/json; charset=utf-8";
  return sizedResponse(`${JSON.stringify(report)}\n`, 200, { "Content-Type": type });
}

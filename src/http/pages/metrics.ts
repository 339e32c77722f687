import { Hono } from "hono";
import { type CallContext, EtcdError } from "../../api/index.ts";
import type { Background } from "../../io/index.ts";
import type { Part } from "../fetch/part.ts";
import { stepRunner, streamedResponse, type Texts } from "../fetch/streamed-response.ts";
import { pageContext } from "./page-context.ts";
import { onlyGet } from "./text-response.ts";

const METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8; escaping=underscores";

/**
 * Serves /metrics. `render` returns the text of the page for a caller, which is null if the request
 * has invalid metadata.
 */
export function metricsPart(
  render: (caller: CallContext | null) => Texts,
  background: Background,
): Part {
  const part: Part = new Hono();
  return part.all("/metrics", ({ req, env }) => {
    if (req.method !== "GET") return onlyGet();
    const context = pageContext(req.raw, env, () => 0);
    const texts = render(context instanceof EtcdError ? null : context);
    // The answer has no length. Otherwise it would be refused while too many answers are waiting.
    return streamedResponse([texts], { "Content-Type": METRICS_TYPE }, stepRunner(background));
  });
}

import type { Background } from "../../io/index.ts";
import type { Part } from "../fetch/part.ts";
import { stepRunner, streamedResponse, type Texts } from "../fetch/streamed-response.ts";
import { pagesPart } from "./pages.ts";

const METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8; escaping=underscores";

/** Serves /metrics. `render` returns the text of the page. */
export function metricsPart(render: () => Texts, background: Background): Part {
  // The answer has no length. Otherwise it would be refused while too many answers are waiting.
  const page = (): Promise<Response> =>
    streamedResponse([render()], { "Content-Type": METRICS_TYPE }, stepRunner(background));
  return pagesPart([["/metrics", page]]);
}

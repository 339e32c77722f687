import type { CallContext, EtcdError } from "../../api/index.ts";
import type { Clock } from "../../io/index.ts";
import type { RequestInfo } from "../fetch/fetch-handler.ts";
import type { Part } from "../fetch/part.ts";
import { sizedResponse } from "../fetch/sized-response.ts";
import { pageContext } from "./page-context.ts";
import { pagesPart } from "./pages.ts";

type Variables = Readonly<Record<string, unknown>>;

/**
 * Serves /debug/vars in the form of Go's expvar: sorted names, one on each line. The values must
 * fit JSON, and undefined ones are omitted.
 */
export function debugVarsPart(
  clock: Clock,
  read: (
    query: URLSearchParams,
    context: () => CallContext | EtcdError,
  ) => Variables | Promise<Variables>,
): Part {
  const page = async (request: Request, info: RequestInfo): Promise<Response> => {
    const variables = await read(new URL(request.url).searchParams, () =>
      pageContext(request, info, () => clock.monotonicMs()),
    );
    const lines = Object.keys(variables)
      .filter((name) => variables[name] !== undefined)
      .sort()
      .map((name) => `${JSON.stringify(name)}: ${JSON.stringify(variables[name])}`);
    const type = "application/json; charset=utf-8";
    return sizedResponse(`{\n${lines.join(",\n")}\n}\n`, 200, { "Content-Type": type });
  };
  return pagesPart([["/debug/vars", page]]);
}

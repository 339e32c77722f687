/**
 * Loads the code of the HTTP pages on first use, so that a start need not wait for it. Probes, metrics
 * and etcd's JSON gateway do not load the HTTP API, whose schemas take several MiB.
 */
import { errNoLeader } from "../../api/index.ts";
import type { FetchHandler } from "../../http/index.ts";
import type { PageParts, ProbePages } from "./probe-pages.ts";

/** Pages for clients, and those of --listen-metrics-urls. */
type MemberPages = Readonly<Record<"client" | "metrics", FetchHandler>>;

const PROBE_TARGET = /^\/(health|livez|readyz|metrics)(\?|$)/;
const GATEWAY_TARGET = /^\/(version$|v3(alpha|beta)?\/)/;
/** Paths that are public or pass the call gate. Others decide by the member's state who may see the cluster. */
const STATELESS_PATH = /^\/((version|status)$|(livez|readyz|v3|v3alpha|v3beta)\/)/;

export function latePages(parts: PageParts): MemberPages {
  let probes: Promise<ProbePages> | null = null;
  let gateway: Promise<ProbePages> | null = null;
  let all: Promise<FetchHandler> | null = null;
  const loadProbes = (): Promise<ProbePages> => {
    probes ??= import("./probe-pages.ts").then(({ probePages }) => probePages(parts));
    return probes;
  };
  const loadGateway = (): Promise<ProbePages> => {
    gateway ??= import("./gateway-pages.ts").then(async ({ gatewayPages }) =>
      gatewayPages(parts, await loadProbes()),
    );
    return gateway;
  };
  const loadAll = async (): Promise<FetchHandler> => {
    const { memberPages } = await import("./member-pages.ts");
    return memberPages(parts, await loadGateway());
  };
  const metrics: FetchHandler = async (request, info) => (await loadProbes()).serve(request, info);
  const client: FetchHandler = async (request, info) => {
    if (PROBE_TARGET.test(info.target)) return metrics(request, info);
    if (
      parts.member.condition().isOutdated &&
      !STATELESS_PATH.test(new URL(request.url).pathname)
    ) {
      return Response.json({ error: errNoLeader.message }, { status: 503 });
    }
    if (GATEWAY_TARGET.test(info.target)) return (await loadGateway()).serve(request, info);
    all ??= loadAll();
    return (await all)(request, info);
  };
  return { client, metrics };
}

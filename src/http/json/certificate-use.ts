/**
 * Decides which requests to the gateway may act as the user of their connection's certificate. A proxy or a browser
 * presents its certificate on behalf of others, so it grants no more here than in the HTTP API.
 */
import { isFromOtherSite } from "../rest/foreign.ts";

/**
 * Routes for keys, their history, leases, locks and elections, and the two with which a client finds a member and
 * logs in.
 */
const DATA_ROUTE = new RegExp(
  "^/v3(?:alpha|beta)?/(?:kv/(?:range|put|deleterange|txn)|watch|" +
    "(?:kv/lease|lease|lock|election|history)/\\w+|maintenance/status|auth/authenticate)$",
);

export function mayUseCertificate(request: Request, path: string, isTls: boolean): boolean {
  return DATA_ROUTE.test(path) && !isFromOtherSite(request, isTls);
}

/** Keeps credentials that the user sends with TLS away from the URLs without TLS that members advertise. */
import { EtcdError, GrpcCode } from "../../api/index.ts";
import { type Client, isTlsByDefault, parseEndpoint, type TlsOptions } from "../../client/index.ts";

/** Returns a test for URLs without TLS that the user has not named. It is never true if no given endpoint has TLS. */
export function downgradeTest(
  given: readonly string[],
  tls: TlsOptions | undefined,
): (url: string) => boolean {
  const parse = (name: string) => {
    const parsed = parseEndpoint(name, isTlsByDefault(tls));
    return "endpoint" in parsed ? parsed.endpoint : null;
  };
  const named = given.map(parse);
  if (!named.some((each) => each?.tls)) return () => false;
  return (url) => {
    const endpoint = parse(url);
    // The traffic of a unix socket does not leave this machine.
    if (endpoint === null || endpoint.tls || endpoint.path !== "") return false;
    return !named.some((each) => each?.tls === false && each.authority === endpoint.authority);
  };
}

/** Returns the URLs of a member that may receive the client's credentials, or all of its URLs if none may. */
export function usableUrls(client: Client, urls: readonly string[]): readonly string[] {
  const usable = urls.filter((url) => !client.options.withholdsCredentials?.(url));
  // There is no token while authentication is disabled.
  return client.token === null || usable.length === 0 ? urls : usable;
}

/** A member has responded, but requires the credentials that were withheld from it. */
export class CredentialsWithheld extends EtcdError {
  constructor(endpoint: string) {
    super(
      GrpcCode.Unauthenticated,
      `no credentials were sent to ${endpoint}, because it has no TLS; to send them anyway, add it to --endpoints`,
    );
  }
}

/**
 * Local address from which a member connects to others with the feature gate SetMemberLocalAddr:
 * the first one that it advertises to them. A host with several addresses needs it when the others
 * check the address.
 */
import { isIP } from "node:net";
import type { Logger } from "../../io/index.ts";

const NO_SENDERS = /^(127\.|0\.0\.0\.0$|::1$|::$|::ffff:(127\.|7f|0\.0\.0\.0$|0:0$))/i;

/** Returns undefined when no URL contains an address; the system then chooses one. */
export function localAddressOf(peerUrls: readonly string[], log: Logger): string | undefined {
  const fields = { "advertise-peer-urls": peerUrls };
  for (const url of peerUrls) {
    const address = URL.parse(url)?.hostname.replace(/^\[|\]$/g, "") ?? "";
    if (isIP(address) === 0 || NO_SENDERS.test(address)) continue;
    log.info("setting member local address", { LocalAddr: address });
    return address;
  }
  log.warn("unable to set a member local address due to lack of suitable local addresses", fields);
  return undefined;
}

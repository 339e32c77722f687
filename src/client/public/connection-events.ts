/** Tells a program when it gains or loses the connection to a member. */
import { warnOnce } from "./arguments.ts";
import { connectionFailureText } from "./errors.ts";

/**
 * A change in the state of the connection to one member.
 *
 * @example
 * connect(urls, { onConnection: ({ type, url, reason }) => console.log(url, type, reason) });
 */
export interface ConnectionEvent {
  /** `disconnected` also reports a member that could not be reached in the first place. */
  readonly type: "connected" | "disconnected";
  /** The URL as it was passed to `connect`, without a user and password. */
  readonly url: string;
  /** Why there is no connection; null for `connected`. */
  readonly reason: string | null;
}

/** Failures that persist until somebody replaces a certificate. */
const TLS_FAILURE = /\btls:|option tls|certificate/;

/**
 * Returns the function to which a transport reports each outcome: null for a working connection, or else the failure.
 * The listener is called only if the outcome differs from the previous one for the same URL.
 */
export function connectionReporter(
  listener: ((event: ConnectionEvent) => void) | undefined,
): (url: string, failure: string | null) => void {
  const reasons = new Map<string, string | null>();
  const warned = new Set<string>();
  return (url, failure) => {
    const reason = failure === null ? null : connectionFailureText(failure);
    if (reasons.get(url) !== reason) {
      reasons.set(url, reason);
      if (listener === undefined) return;
      // The listener runs after the transport has changed its state, so that it may call or close the client.
      Promise.resolve({
        type: reason === null ? "connected" : "disconnected",
        url,
        reason,
      } as const)
        .then(listener)
        .catch((error: unknown) => warnOnce(`onConnection threw ${String(error)}`));
    } else if (listener === undefined && !warned.has(url) && TLS_FAILURE.test(reason ?? "")) {
      warned.add(url);
      // Watches and locks retry without a time limit, so they would otherwise wait silently.
      warnOnce(`cannot connect to ${url}, and will keep retrying: ${reason}`);
    }
  };
}

/**
 * Keeps HTTP's Basic authentication away from browsers. A browser remembers such a password and adds it to later
 * requests, and no page can make it forget, so it would outlast every logout.
 */

const BASIC = /^Basic /i;

/** Browsers send `Sec-Fetch-Site` only to secure origins, but all of them have "Gecko" in their user agent. */
export function isFromBrowser(headers: Headers): boolean {
  return headers.has("sec-fetch-site") || headers.get("user-agent")?.includes("Gecko") === true;
}

/** Returns the header `Authorization`, unless it is a password that a browser has remembered or meant for a proxy. */
export function authorizationOf(headers: Headers): string | null {
  const value = headers.get("authorization");
  return value !== null && BASIC.test(value) && isFromBrowser(headers) ? null : value;
}

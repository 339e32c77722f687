/**
 * Keeps HTTP's Basic authentication away from browsers. A browser remembers such a password and adds it to later
 * requests, and no page can make it forget, so it would outlast every logout.
 */

const BASIC = /^Basic /i;

/**
 * Invalid token that replaces a browser's password. Without any token, the request would act as the user of the
 * connection's certificate, which may belong to a proxy and have more permissions than the password's user.
 */
export const BROWSER_PASSWORD = "password of a browser";

/**
 * Browsers send `Sec-Fetch-Site` only to secure origins, but all of them have "Gecko" in their user agent. The console
 * is also recognized behind a proxy that forwards neither.
 */
export function isFromBrowser(headers: Headers): boolean {
  return (
    headers.has("sec-fetch-site") ||
    headers.get("user-agent")?.includes("Gecko") === true ||
    headers.get("x-requested-with") === "console"
  );
}

/** Returns the header `Authorization`, unless it is a password that a browser has remembered or meant for a proxy. */
export function authorizationOf(headers: Headers): string | null {
  const value = headers.get("authorization");
  return value !== null && BASIC.test(value) && isFromBrowser(headers) ? BROWSER_PASSWORD : value;
}

/** Decides which requests a port responds to before its member has started. All others wait for the start. */

const SERVED = /^\/(?:status$|metrics(?:$|\?)|console(?:$|[/?]))/;
const REQUEST_LINE = /^GET (\S+) HTTP\/1\./;
const FROM_CONSOLE = /^x-requested-with: *console$/im;
const SEARCHED_BYTES = 16 * 1024;

/** Returns whether a target is the status, the metrics or a file of the console. None needs current access rules. */
export function isServedEarly(target: string): boolean {
  return SERVED.test(target);
}

/**
 * Returns whether the first request of a connection is served or rejected at once. If the console's requests waited,
 * they would occupy all of the browser's connections, and the page could not read the status.
 */
export function isAnsweredEarly(seen: Buffer): boolean {
  // Only the headers count. The preface of HTTP/2 has none, and its calls would be served if it did not wait.
  const head = seen.toString("latin1", 0, SEARCHED_BYTES).split("\r\n\r\n", 1)[0]!;
  return isServedEarly(REQUEST_LINE.exec(head)?.[1] ?? "") || FROM_CONSOLE.test(head);
}

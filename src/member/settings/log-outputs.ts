/** Reads the URLs in --log-outputs. Like etcd, cairn accepts the URL of a local file. */

const URL_START = /^(?:file:\/|[a-z][a-z\d+.-]+:\/\/)/i;

export function isLogUrl(output: string): boolean {
  return URL_START.test(output);
}

/** Returns the path of a file URL. Returns any other output unchanged, including an unusable URL. */
export function resolveLogOutput(output: string): string {
  if (!isLogUrl(output) || /[?#]/.test(output)) return output;
  try {
    const { protocol, host, pathname } = new URL(output);
    // The parser turns the host localhost into an empty one.
    if (protocol !== "file:" || host !== "") return output;
    const path = decodeURIComponent(pathname);
    return process.platform === "win32" ? path.replace(/^\/(?=[a-z]:)/i, "") : path;
  } catch {
    return output;
  }
}

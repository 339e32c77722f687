/** Tells what the argument of `open` stands for. Edge runtimes use this too, so it imports nothing from Node. */

/** A directory, the URL of a bucket, the URLs of a running cluster, or ":memory:". */
export type StoreLocation = string | URL | readonly (string | URL)[];

export interface ParsedLocation {
  readonly kind: "cluster" | "bucket" | "directory" | "memory";
  readonly text: string;
}

/** A single letter before a colon is a drive of Windows. */
export const URL_SCHEME = /^\s*[a-z][a-z\d+.-]+:/i;
const ADDRESS = /^\s*(?:https?|unixs?):/i;
/** Text that was hardly meant as a path: a host with a port, a misspelled ":memory:", or an unset variable. */
const MISTAKE = /^(?:[\d.]+:\d|\[.*\]:\d|:|~\/|(?:undefined|null)(?:\/|$))/;
const EXAMPLES = '"./store", "s3://bucket/store", "https://host:2379" or ":memory:"';

export function isCluster(location: unknown): boolean {
  const urls = [location].flat();
  return urls.length > 0 && urls.every((url) => ADDRESS.test(url as string));
}

export function parseLocation(location: unknown): ParsedLocation {
  if (isCluster(location)) return { kind: "cluster", text: String(location) };
  const isUrl = Object.prototype.toString.call(location) === "[object URL]";
  const text = typeof location === "string" || isUrl ? String(location) : "";
  if (text.trim() === "") throw new TypeError(`open needs a location such as ${EXAMPLES}`);
  if (text === ":memory:") return { kind: "memory", text };
  if (/^\s*file:\//i.test(text)) return { kind: "directory", text };
  if (!URL_SCHEME.test(text) && !MISTAKE.test(text)) return { kind: "directory", text };
  if (/^\s*\w+:\/\//.test(text))
    return { kind: "bucket", text: text.trim().replace(/(?<=[^/:])\/+$/, "") };
  throw new TypeError(`${JSON.stringify(text)} is not a location such as ${EXAMPLES}`);
}

/** Parses URLs of flags, with the errors of etcd and of Go's URL parser. */
import { isIP } from "node:net";
import { goQuoteText } from "../../base/go-quote-text.ts";

export interface FlagUrl {
  /** URL as given, without surrounding spaces. */
  readonly text: string;
  readonly scheme: "http" | "https" | "unix" | "unixs";
  /** Host without brackets; "" for Unix sockets. */
  readonly host: string;
  readonly port: string;
}

/** Parses a URL. Returns its parts, or an error. */
export function parseFlagUrl(given: string): FlagUrl | { failure: string } {
  const text = given.trim();
  const scheme = /^[A-Za-z][A-Za-z0-9+.-]*(?=:)/.exec(text)?.[0].toLowerCase();
  if (scheme === undefined) return { failure: withoutScheme(text) };
  if (scheme === "unix" || scheme === "unixs") return { text, scheme, host: "", port: "" };
  if (scheme !== "http" && scheme !== "https") return { failure: wrongScheme(text) };
  const [, authority, path] = /^[^:]*:(?:\/\/([^/?#]*))?([^?#]*)/.exec(text) as string[];
  const address = (authority ?? "").replace(/^.*@/, "");
  const port = /:([^:\]]*)$/.exec(address)?.[1];
  if (port !== undefined && !/^\d*$/.test(port)) {
    return { failure: `parse ${goQuoteText(text)}: invalid port ":${port}" after host` };
  }
  const host = /^(?:\[([^\]]*)\]|([^:[\]]*)):\d*$/.exec(address);
  if (host === null) {
    return { failure: `URL address does not have the form "host:port": ${text}` };
  }
  if (path !== "") return { failure: `URL must not contain a path: ${text}` };
  return { text, scheme, host: host[1] ?? host[2] ?? "", port: port ?? "" };
}

function withoutScheme(text: string): string {
  if (text.startsWith(":")) return `parse ${goQuoteText(text)}: missing protocol scheme`;
  if (!text.startsWith("/") && text.split("/")[0]!.includes(":")) {
    return `parse ${goQuoteText(text)}: first path segment in URL cannot contain colon`;
  }
  return wrongScheme(text);
}

function wrongScheme(text: string): string {
  return `URL scheme must be http, https, unix, or unixs: ${text}`;
}

/** Returns the error in a comma-separated list of URLs, or null. */
export function urlListFailure(list: string): string | null {
  for (const part of list.split(",")) {
    const url = parseFlagUrl(part);
    if ("failure" in url) return url.failure;
  }
  return null;
}

/**
 * Reduces a valid URL to the parts that a listener uses, in one standard form. An empty port lets
 * the system choose one, and `unix:/path` is the same as `unix:///path`.
 */
export function listenUrlOf(text: string): string {
  const { scheme, host, port } = parseFlagUrl(text) as FlagUrl;
  if (scheme.startsWith("unix")) return `${scheme}://${addressOf(text)}`;
  return `${scheme}://${host.includes(":") ? `[${host}]` : host}:${Number(port)}`;
}

/** Returns a URL without its scheme. */
export function addressOf(url: string): string {
  return url.replace(/^\w+:(\/\/)?/, "");
}

export function isSecureUrl(text: string): boolean {
  return text.startsWith("https:") || text.startsWith("unixs:");
}

/**
 * Returns true if a listener can use the URL: its host is an address or localhost, or it is a Unix
 * socket.
 */
export function isBindable(text: string): boolean {
  const url = parseFlagUrl(text);
  if ("failure" in url) return false;
  if (url.scheme.startsWith("unix") || url.host === "localhost") return true;
  return isIP(url.host) !== 0;
}

/**
 * Joins http and https URLs with the same address into one listener, because etcd can serve both on
 * one port.
 */
export function sharedPorts(urls: readonly string[]): { url: string; alsoPlain: boolean }[] {
  const byAddress = Map.groupBy(urls, addressOf);
  return [...byAddress.values()].map((group) => ({
    url: group.find(isSecureUrl) ?? group[0]!,
    alsoPlain: group.some(isSecureUrl) && !group.every(isSecureUrl),
  }));
}

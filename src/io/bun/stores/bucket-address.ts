/** Parses the address of a bucket: `SCHEME://BUCKET/PREFIX?NAME=VALUE&NAME=VALUE`. */

export type Environment = Readonly<Record<string, string | undefined>>;

const PARAMETERS = {
  s3: ["region", "addressing", "sse", "kms-key"],
  gs: ["kms-key"],
  azblob: ["account", "encryption-scope"],
};

export interface BucketAddress {
  readonly scheme: keyof typeof PARAMETERS;
  /** The address without its parameters. */
  readonly url: string;
  readonly bucket: string;
  /** Prefix of all object names; empty, or with a trailing slash. */
  readonly prefix: string;
  readonly parameters: Readonly<Record<string, string | undefined>>;
}

/** Returns null if this is not the address of a bucket, or a message if it is an invalid one. */
export function parseBucketAddress(address: string): BucketAddress | string | null {
  const [location, query] = splitQuery(address);
  const match = /^(s3|gs|azblob):\/\/([A-Za-z0-9][\w.-]{2,221})(?:\/(.*))?$/.exec(location);
  if (match === null) return null;
  const scheme = match[1] as BucketAddress["scheme"];
  const bucket = match[2]!;
  const path = (match[3] ?? "").replace(/^\/+|\/+$/g, "");
  if (path.split("/").some((segment) => segment === "." || segment === "..")) {
    return `the prefix ${path} must not contain the segments "." and ".."`;
  }
  const parameters: Record<string, string> = {};
  for (const [name, value] of new URLSearchParams(query)) {
    const known = PARAMETERS[scheme];
    if (!known.includes(name)) {
      return (
        `unknown parameter "${name}": ${scheme}:// accepts ${known.join(", ")} ` +
        "(if the question mark is part of the prefix, end the address with a slash)"
      );
    }
    if (name in parameters) return `the parameter "${name}" is given twice`;
    if (!/^[!-~]+$/.test(value)) return `the parameter "${name}" has an invalid value`;
    parameters[name] = value;
  }
  const url = `${scheme}://${bucket}${path && `/${path}`}`;
  return { scheme, url, bucket, prefix: path && `${path}/`, parameters };
}

/** Returns the address of a bucket with one slash for each run of slashes and backslashes in its prefix. */
export function cleanedAddress(address: string): string {
  const [location, query] = splitQuery(address);
  const [, root, path = ""] = /^((?:s3|gs|azblob):\/\/)(.*)$/.exec(location) ?? [];
  if (root === undefined) return address;
  return `${root}${path.replace(/[/\\]+/g, "/")}${query && `?${query}`}`;
}

/** A question mark may also be part of a prefix, unless it is followed by NAME=VALUE. */
function splitQuery(address: string): [location: string, query: string] {
  const [, location = address, query = ""] = /^(.*)\?([\w-]+=[^?]*)(?<!\/)$/.exec(address) ?? [];
  return [location, query];
}

/** Parses the URL of a store, whose scheme defaults to HTTPS. Returns a message if it is invalid. */
export function parseEndpoint(endpoint: string): URL | string {
  const url = URL.parse(endpoint.includes("://") ? endpoint : `https://${endpoint}`);
  // The message does not quote the endpoint, whose query or password may be a secret.
  if (url === null || !/^https?:$/.test(url.protocol) || url.search !== "" || url.password !== "") {
    return "the endpoint must be an http:// or https:// URL without a query or a password";
  }
  return url;
}

/** Returns the URL without a trailing slash, so that a path can be appended. */
export function baseUrlOf(url: URL): string {
  return url.origin + url.pathname.replace(/\/+$/, "");
}

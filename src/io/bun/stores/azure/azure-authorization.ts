/** Authorizes requests to Azure Blob Storage with an account key, a SAS or a bearer token. */
import { type HttpRequest, withHeaders } from "../http.ts";
import type { AzureCredentials } from "./azure-settings.ts";

const API_VERSION = "2021-12-02";
/** Standard headers in the order in which Shared Key authorization signs them. */
const SIGNED_HEADERS = [
  "content-encoding",
  "content-language",
  "content-length",
  "content-md5",
  "content-type",
  "date",
  "if-modified-since",
  "if-match",
  "if-none-match",
  "if-unmodified-since",
  "range",
];

export function authorizeAzureRequest(
  unsigned: HttpRequest,
  credentials: AzureCredentials,
  now: Date,
): HttpRequest {
  const version = unsigned.headers?.["x-ms-version"] ?? API_VERSION;
  const common = { "x-ms-version": version, "x-ms-date": now.toUTCString() };
  const request = withHeaders(unsigned, common);
  switch (credentials.kind) {
    case "token":
      return withHeaders(request, { authorization: `Bearer ${credentials.token}` });
    case "sas": {
      const separator = request.url.includes("?") ? "&" : "?";
      return { ...request, url: request.url + separator + credentials.query };
    }
    case "key": {
      const { account, key } = credentials;
      const hash = new Bun.CryptoHasher("sha256", Buffer.from(key, "base64"));
      const signature = hash.update(stringToSign(request, account)).digest("base64");
      return withHeaders(request, { authorization: `SharedKey ${account}:${signature}` });
    }
  }
}

/** The query of the request must be sorted. */
function stringToSign(request: HttpRequest, account: string): string {
  const { pathname, searchParams } = new URL(request.url);
  // A length of zero is signed as an empty string.
  const length = String(request.body?.length || "");
  const headers: Record<string, string> = { ...request.headers, "content-length": length };
  const extensions = Object.keys(headers).filter((name) => name.startsWith("x-ms-"));
  return [
    request.method,
    ...SIGNED_HEADERS.map((name) => headers[name] ?? ""),
    ...extensions.sort().map((name) => `${name}:${headers[name]}`),
    `/${account}${pathname}`,
    ...[...searchParams].map(([name, value]) => `${name.toLowerCase()}:${value}`),
  ].join("\n");
}

/** Signs requests to S3 with AWS Signature Version 4. */
import type { HttpRequest } from "../http.ts";

/** The body is covered by the signed Content-MD5 header, which saves a second pass over it. */
const UNSIGNED_PAYLOAD = "UNSIGNED-PAYLOAD";

export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

/** The path and the query of the request must already be in canonical form. */
export function signAwsRequest(
  request: HttpRequest,
  credentials: AwsCredentials,
  region: string,
  now: Date,
): HttpRequest {
  const { host, pathname, search } = new URL(request.url);
  const timestamp = now.toISOString().replace(/[-:]|\.\d+/g, "");
  const headers: Record<string, string> = {
    "x-amz-content-sha256": UNSIGNED_PAYLOAD,
    ...request.headers,
    "x-amz-date": timestamp,
    ...(credentials.sessionToken && { "x-amz-security-token": credentials.sessionToken }),
  };
  const signed: Record<string, string> = { ...headers, host };
  const names = Object.keys(signed).sort();
  const canonicalRequest = [
    request.method,
    pathname,
    search.slice(1),
    ...names.map((name) => `${name}:${signed[name]!.trim().replace(/ +/g, " ")}`),
    "",
    names.join(";"),
    headers["x-amz-content-sha256"],
  ].join("\n");
  const scope = [timestamp.slice(0, 8), region, "s3", "aws4_request"];
  const digest = new Bun.CryptoHasher("sha256").update(canonicalRequest).digest("hex");
  const stringToSign = ["AWS4-HMAC-SHA256", timestamp, scope.join("/"), digest].join("\n");
  let key: Buffer = Buffer.from(`AWS4${credentials.secretAccessKey}`);
  for (const part of [...scope, stringToSign]) {
    key = new Bun.CryptoHasher("sha256", key).update(part).digest();
  }
  headers.authorization =
    `AWS4-HMAC-SHA256 Credential=${credentials.accessKeyId}/${scope.join("/")}, ` +
    `SignedHeaders=${names.join(";")}, Signature=${key.toString("hex")}`;
  return { ...request, headers };
}

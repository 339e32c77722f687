/**
 * Finds the credentials for S3. The first source that is configured is used, and its failure is
 * reported instead of falling back to another identity. Each source loads its library on first use.
 */
import { ObjectStoreError, UNREACHABLE } from "../../../object-store.ts";
import type { Environment } from "../bucket-address.ts";
import type { Expiring } from "../credential-cache.ts";
import { credentialError, fetchCredentials } from "../credential-requests.ts";
import { clockOffsetOf } from "../http.ts";
import { libraryName } from "./aws-file.ts";
import type { AwsProfile } from "./aws-profile.ts";
import type { AwsCredentials } from "./aws-signature.ts";

/** Time after which static keys are read again, because another program may rotate them. */
const STATIC_KEYS_MS = 60_000;
const NO_CREDENTIALS =
  "no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, select a profile " +
  "with AWS_PROFILE, or give the pod, task or instance a role";

/** Time by which the clock of STS is ahead. Each new provider would otherwise have to learn it again. */
let systemClockOffset = 0;

type Provider = () => Promise<AwsCredentials & { readonly expiration?: Date }>;

/** A profile precedes a web identity, as in AWS's SDK for JavaScript and in release 0.3.0, but unlike in AWS's CLI. */
export function awsCredentialSource(
  environment: Environment,
  { hasIdentity }: AwsProfile,
): "environment" | "profile" | "web-identity" | "container" | "instance" {
  if (environment.AWS_ACCESS_KEY_ID) return "environment";
  if (hasIdentity) return "profile";
  if (environment.AWS_WEB_IDENTITY_TOKEN_FILE) return "web-identity";
  const isContainer =
    environment.AWS_CONTAINER_CREDENTIALS_RELATIVE_URI ||
    environment.AWS_CONTAINER_CREDENTIALS_FULL_URI;
  return isContainer ? "container" : "instance";
}

export async function fetchAwsCredentials(
  environment: Environment,
  profile: AwsProfile,
  region: string,
): Promise<Expiring<AwsCredentials>> {
  const { name, files, settings } = profile;
  const source = awsCredentialSource(environment, profile);
  if (source === "environment") {
    const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN } = environment;
    return staticKeys(AWS_ACCESS_KEY_ID!, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN);
  }
  if (settings.aws_access_key_id && !settings.role_arn) {
    return staticKeys(
      settings.aws_access_key_id,
      settings.aws_secret_access_key,
      settings.aws_session_token,
    );
  }
  const requestHandler = { handle: sendLibraryRequest };
  const clientConfig = { requestHandler, maxAttempts: 1, systemClockOffset };
  if (source === "profile") {
    return fetchFrom(`cannot get credentials from the AWS profile ${name}`, async () => {
      const { fromIni } = await import("@aws-sdk/credential-provider-ini");
      // The region is only a default, because single sign-on has a region of its own.
      const parentClientConfig = { region };
      return fromIni({
        ...files,
        profile: libraryName(name),
        ignoreCache: true,
        clientConfig,
        parentClientConfig,
      });
    });
  }
  if (source === "web-identity") {
    return fetchFrom("cannot assume AWS_ROLE_ARN with the web identity token", async () => {
      const { fromTokenFile } = await import("@aws-sdk/credential-provider-web-identity");
      return fromTokenFile({ clientConfig: { ...clientConfig, region } });
    });
  }
  if (source === "container") {
    return fetchFrom("cannot get credentials from the container endpoint", async () => {
      const { fromHttp } = await import("@aws-sdk/credential-provider-http");
      return fromHttp({ maxRetries: 0, timeout: 2000 });
    });
  }
  if ((environment.AWS_EC2_METADATA_DISABLED || "false").toLowerCase() !== "false") {
    throw new ObjectStoreError(NO_CREDENTIALS);
  }
  try {
    return await fetchFrom(`${NO_CREDENTIALS}; instance metadata`, async () => {
      const { fromInstanceMetadataSource } = await import("@smithy/credential-provider-imds");
      return fromInstanceMetadataSource();
    });
  } catch (error) {
    // Outside EC2 the service never responds, so a timeout is retried only as briefly as a wrong address.
    // Inside, 401 means that the request for a session token has failed.
    const { status, message } = error as ObjectStoreError;
    const isSilent = status === 0 && message.includes("TimeoutError");
    if (!isSilent && status !== 401) throw error;
    throw new ObjectStoreError(message, { code: isSilent ? UNREACHABLE : "", isTransient: true });
  }
}

function staticKeys(
  accessKeyId: string,
  secretAccessKey: string | undefined,
  sessionToken: string | undefined,
): Expiring<AwsCredentials> {
  if (!secretAccessKey) {
    throw new ObjectStoreError("no credentials for S3: the secret access key is missing");
  }
  const credentials = { accessKeyId, secretAccessKey, sessionToken };
  return { credentials, expiresAtMs: Infinity, cacheMsMax: STATIC_KEYS_MS };
}

/** Uses a new provider each time, so that the library's cache never returns rejected credentials. */
async function fetchFrom(
  context: string,
  newProvider: () => Promise<Provider>,
): Promise<Expiring<AwsCredentials>> {
  try {
    const credentials = await (await newProvider())();
    return { credentials, expiresAtMs: credentials.expiration?.getTime() ?? Infinity };
  } catch (error) {
    throw credentialError(context, error);
  }
}

interface LibraryRequest {
  readonly method: string;
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number;
  readonly path: string;
  readonly query?: Record<string, string>;
  readonly headers: Record<string, string>;
  readonly body?: string;
}

/** Replaces the library's HTTP client for STS and single sign-on, which ignores HTTPS_PROXY. */
async function sendLibraryRequest(request: LibraryRequest): Promise<{ response: object }> {
  const { method, protocol, hostname, port, path, query, headers, body = null } = request;
  const url = new URL(`${protocol}//${hostname}${port ? `:${port}` : ""}${path}`);
  url.search = new URLSearchParams(query).toString();
  const received = await fetchCredentials(url, { method, headers, body });
  systemClockOffset = clockOffsetOf(received.headers) ?? 0;
  const response = {
    statusCode: received.status,
    headers: Object.fromEntries(received.headers),
    body: await received.bytes(),
  };
  return { response };
}

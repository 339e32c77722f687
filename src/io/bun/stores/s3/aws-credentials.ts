/**
 * Finds the credentials for S3 in the order of AWS's tools. The first source that is configured is
 * used, and its failure is reported instead of falling back to another identity. Static keys need
 * no library; the other sources load theirs on first use.
 */
import { ObjectStoreError } from "../../../object-store.ts";
import type { Environment } from "../bucket-address.ts";
import type { Expiring } from "../credential-cache.ts";
import { credentialError, fetchCredentials } from "../credential-requests.ts";
import { readAwsProfile } from "./aws-profile.ts";
import type { AwsCredentials } from "./aws-signature.ts";

/** Time after which static keys are read again, because another program may rotate them. */
const STATIC_KEYS_MS = 60_000;
const PROVIDER_SETTINGS = ["credential_process", "sso_session", "sso_start_url", "login_session"];
const NO_CREDENTIALS =
  "no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, select a profile " +
  "with AWS_PROFILE, or give the pod, task or instance a role";

type Provider = () => Promise<AwsCredentials & { readonly expiration?: Date }>;

export async function fetchAwsCredentials(
  environment: Environment,
  region: string,
): Promise<Expiring<AwsCredentials>> {
  if (environment.AWS_ACCESS_KEY_ID) {
    const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN } = environment;
    return staticKeys(AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN);
  }
  const { name, settings } = readAwsProfile(environment);
  const accessKeyId = settings.get("aws_access_key_id");
  if (accessKeyId && !settings.has("role_arn")) {
    const token = settings.get("aws_session_token");
    return staticKeys(accessKeyId, settings.get("aws_secret_access_key"), token);
  }
  const clientConfig = { requestHandler: { handle: sendLibraryRequest }, maxAttempts: 1 };
  if (settings.has("role_arn") || PROVIDER_SETTINGS.some((key) => settings.has(key))) {
    return fetchFrom(`cannot get credentials from the AWS profile ${name}`, async () => {
      const { fromIni } = await import("@aws-sdk/credential-provider-ini");
      // The region is only a default, because single sign-on has a region of its own.
      const parentClientConfig = { region };
      return fromIni({ profile: name, ignoreCache: true, clientConfig, parentClientConfig });
    });
  }
  if (environment.AWS_WEB_IDENTITY_TOKEN_FILE) {
    return fetchFrom("cannot assume AWS_ROLE_ARN with the web identity token", async () => {
      const { fromTokenFile } = await import("@aws-sdk/credential-provider-web-identity");
      return fromTokenFile({ clientConfig: { ...clientConfig, region } });
    });
  }
  if (
    environment.AWS_CONTAINER_CREDENTIALS_RELATIVE_URI ||
    environment.AWS_CONTAINER_CREDENTIALS_FULL_URI
  ) {
    return fetchFrom("cannot get credentials from the container endpoint", async () => {
      const { fromHttp } = await import("@aws-sdk/credential-provider-http");
      return fromHttp({ maxRetries: 0, timeout: 2000 });
    });
  }
  if (name !== "default" && settings.size === 0) {
    throw new ObjectStoreError(`no credentials for S3: the AWS profile ${name} does not exist`);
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
    // Outside EC2 the service never responds, and retries would only delay the message.
    const { status, message } = error as ObjectStoreError;
    throw status === 0 ? new ObjectStoreError(message) : error;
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
  const response = {
    statusCode: received.status,
    headers: Object.fromEntries(received.headers),
    body: await received.bytes(),
  };
  return { response };
}

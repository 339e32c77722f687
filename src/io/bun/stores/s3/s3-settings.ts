/** Resolves the region, the URL and the encryption headers of an S3 bucket. */
import {
  type BucketAddress,
  baseUrlOf,
  type Environment,
  parseEndpoint,
} from "../bucket-address.ts";
import type { AwsLocation } from "./aws-location.ts";

/** Domains of the partitions by the prefix of their regions. GovCloud uses the default domain. */
const DOMAINS = [
  ["cn-", "amazonaws.com.cn"],
  ["eusc-", "amazonaws.eu"],
  ["us-iso-", "c2s.ic.gov"],
  ["us-isob-", "sc2s.sgov.gov"],
  ["us-isof-", "csp.hci.ic.gov"],
  ["eu-isoe-", "cloud.adc-e.uk"],
  ["", "amazonaws.com"],
] as const;
const ENCRYPTION_MODES = ["AES256", "aws:kms", "aws:kms:dsse"];
/** Variables of other S3 clients. Ignoring one would send the data and the credentials to AWS instead of its server. */
const UNREAD_ENDPOINTS = ["S3_ENDPOINT", "AWS_ENDPOINT"];

export interface S3Settings {
  readonly region: string;
  /** URL of the bucket, without a trailing slash. */
  readonly bucketUrl: string;
  /** Headers that request server-side encryption of a new object. */
  readonly encryptionHeaders: Readonly<Record<string, string>>;
}

/** Returns a message if a setting is invalid. `endpointFlag` may be empty. */
export function s3Settings(
  { bucket, parameters }: BucketAddress,
  endpointFlag: string,
  environment: Environment,
  { settings, endpoint: ofProfile }: AwsLocation = { settings: {}, endpoint: undefined },
): S3Settings | string {
  if (bucket.endsWith("--x-s3")) return "directory buckets (S3 Express One Zone) are not supported";
  const isOn = (name: string): boolean =>
    (environment[`AWS_${name.toUpperCase()}`] ?? settings[name])?.toLowerCase() === "true";
  const region =
    parameters.region ||
    environment.AWS_REGION ||
    environment.AWS_DEFAULT_REGION ||
    settings.region ||
    "us-east-1";
  const configured = environment.AWS_ENDPOINT_URL_S3 || environment.AWS_ENDPOINT_URL || ofProfile;
  const ignoresConfigured = isOn("ignore_configured_endpoint_urls");
  const custom = endpointFlag || (!ignoresConfigured && configured);
  const unread = UNREAD_ENDPOINTS.find((name) => environment[name]);
  if (!custom && unread !== undefined) {
    const replacement = ignoresConfigured ? "--archive-endpoint" : "AWS_ENDPOINT_URL_S3";
    // A start checks the settings before it reads the profile, whose endpoint may be the right one.
    return (
      `cairn does not read ${unread}: set ${replacement} to the bucket's server. ` +
      `If that is AWS or the endpoint of your AWS profile, you can unset ${unread} instead`
    );
  }
  if (custom instanceof Error)
    return `cannot use the endpoint of the AWS profile: ${custom.message}`;
  if (!custom && !/^[\w-]+$/.test(region)) return `"${region}" is not an AWS region`;
  const [, domain] = DOMAINS.find(([prefix]) => region.startsWith(prefix))!;
  const service = `s3${isOn("use_fips_endpoint") ? "-fips" : ""}${isOn("use_dualstack_endpoint") ? ".dualstack" : ""}`;
  const endpoint = parseEndpoint(custom || `${service}.${region}.${domain}`);
  if (typeof endpoint === "string") return endpoint;

  // AWS's wildcard certificate does not cover a bucket name that contains a dot.
  const isAddress = /^(\[.*\]|[\d.]+)$/.test(endpoint.hostname);
  const style = settings["s3.addressing_style"];
  const isVirtualByDefault =
    (custom ? style === "virtual" && !isAddress : style !== "path") && /^[a-z0-9-]+$/.test(bucket);
  const { addressing = isVirtualByDefault ? "virtual" : "path" } = parameters;
  if (addressing === "path") {
    endpoint.pathname = `${endpoint.pathname.replace(/\/+$/, "")}/${bucket}`;
  } else if (addressing !== "virtual") {
    return 'the parameter "addressing" must be path or virtual';
  } else if (isAddress) {
    return "addressing=virtual requires an endpoint with a host name, not an IP address";
  } else if (!endpoint.hostname.startsWith(`${bucket}.`)) {
    endpoint.hostname = `${bucket}.${endpoint.hostname}`;
  }

  const encryptionHeaders = encryptionHeadersOf(parameters);
  if (typeof encryptionHeaders === "string") return encryptionHeaders;
  return { region, bucketUrl: baseUrlOf(endpoint), encryptionHeaders };
}

function encryptionHeadersOf(
  parameters: BucketAddress["parameters"],
): Record<string, string> | string {
  const key = parameters["kms-key"];
  const mode = parameters.sse ?? (key && "aws:kms");
  if (mode === undefined) return {};
  if (!ENCRYPTION_MODES.includes(mode)) {
    return `the parameter "sse" must be one of ${ENCRYPTION_MODES.join(", ")}`;
  }
  if (key && mode === "AES256") return 'the parameter "kms-key" cannot be used with sse=AES256';
  return {
    "x-amz-server-side-encryption": mode,
    ...(key && { "x-amz-server-side-encryption-aws-kms-key-id": key }),
  };
}

/** Opens the object store at an address. No request is sent, and no credentials are fetched yet. */
import { bucketVariables, type CommandTarget } from "../../../base/printed-command.ts";
import type { Logger } from "../../logger.ts";
import type { StoreBackend } from "../../object-store.ts";
import { openAzureStore } from "./azure/azure-store.ts";
import { BoundedDirectory, WITNESS_LANE } from "./bounded-directory.ts";
import { type Environment, parseBucketAddress } from "./bucket-address.ts";
import { directoryOfUrl } from "./directory-url.ts";
import { openGcsStore } from "./gcs/gcs-store.ts";
import { openS3Store } from "./s3/s3-store.ts";

const OPENERS = { s3: openS3Store, gs: openGcsStore, azblob: openAzureStore };

/**
 * Returns a message if the address or a setting is invalid. `endpoint` may be empty. The vendors'
 * credential libraries read the environment of the process, whatever `environment` is.
 */
export function openObjectStore(
  url: string,
  endpoint: string,
  environment: Environment = process.env,
  expectedMountPoint?: string,
  logger?: Logger,
): StoreBackend | string {
  if (directoryOfUrl(url) !== null) return new BoundedDirectory(url, expectedMountPoint, logger);
  const address = parseBucketAddress(url);
  if (address === null) {
    return `${url} is neither file:///directory nor a bucket (s3://, gs:// or azblob://bucket/prefix)`;
  }
  if (typeof address === "string") return address;
  return OPENERS[address.scheme](address, endpoint, environment, logger);
}

/** Like `openObjectStore`, but a directory gets threads of its own. */
export function openWitnessStore(url: string, endpoint: string): StoreBackend | string {
  if (directoryOfUrl(url) === null) return openObjectStore(url, endpoint);
  return new BoundedDirectory(url, undefined, undefined, WITNESS_LANE);
}

/** Returns the variables with which a printed command reaches the same service as this process. */
export function serviceVariables(
  url: string,
  endpoint: string,
): NonNullable<CommandTarget["variables"]> {
  const variables = bucketVariables(url, { ...process.env, ETCD_ARCHIVE_ENDPOINT: endpoint });
  // --archive-endpoint replaces this variable, which commands ignore if ETCD_ARCHIVE names another bucket.
  return endpoint === "" ? variables : { ...variables, ETCD_ARCHIVE_ENDPOINT: undefined };
}

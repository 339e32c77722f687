/** Stores objects as block blobs in a container of Azure Blob Storage. */
import type { StoreBackend } from "../../../object-store.ts";
import type { BucketAddress, Environment } from "../bucket-address.ts";
import { BucketStore, type Listing } from "../bucket-store.ts";
import { encodePath, encodeQuery } from "../http.ts";
import { xmlElements, xmlText } from "../xml.ts";
import { authorizeAzureRequest } from "./azure-authorization.ts";
import { parseAzureRejection } from "./azure-errors.ts";
import { type AzureCredentials, azureSettings } from "./azure-settings.ts";
import { fetchEntraToken } from "./entra-token.ts";

/** The default page of 5,000 blobs would take too long to parse in one turn of the event loop. */
const LIST_QUERY = { restype: "container", comp: "list", maxresults: "1000" };
/** First version of the API with `startFrom`. No other request names it, because older servers reject it. */
const START_FROM_VERSION = "2026-02-06";

/** Returns a message if a setting is invalid. `endpointFlag` may be empty. */
export function openAzureStore(
  address: BucketAddress,
  endpointFlag: string,
  environment: Environment,
): StoreBackend | string {
  const settings = azureSettings(address, endpointFlag, environment);
  if (typeof settings === "string") return settings;
  const { containerUrl, staticCredentials } = settings;
  const scope = address.parameters["encryption-scope"];
  return new BucketStore<AzureCredentials>(address, {
    bucketUrl: () => containerUrl,
    // Each copy counts as new credentials, so that a rejected key is retried only once.
    fetchCredentials: async () =>
      staticCredentials === null
        ? fetchEntraToken(environment)
        : { credentials: { ...staticCredentials }, expiresAtMs: Infinity },
    authorize: authorizeAzureRequest,
    createRequest: (key, md5) => ({
      method: "PUT",
      url: `${containerUrl}/${encodePath(key)}`,
      headers: {
        "content-md5": md5,
        "content-type": "application/octet-stream",
        "if-none-match": "*",
        "x-ms-blob-type": "BlockBlob",
        ...(scope && { "x-ms-encryption-scope": scope }),
      },
    }),
    objectRequest: (method, key) => ({
      method,
      url: `${containerUrl}/${encodePath(key)}`,
      // Without this header, a blob of which a backup tool has taken snapshots cannot be deleted.
      ...(method === "DELETE" && { headers: { "x-ms-delete-snapshots": "include" } }),
    }),
    listRequest: (prefix, marker, startFrom) => ({
      method: "GET",
      url: `${containerUrl}?${encodeQuery({ ...LIST_QUERY, prefix, marker, startFrom })}`,
      ...(startFrom !== "" && { headers: { "x-ms-version": START_FROM_VERSION } }),
    }),
    parseListing,
    parseRejection: parseAzureRejection,
  });
}

function parseListing(xml: string): Listing | null {
  if (!xml.includes("</EnumerationResults>")) return null;
  const items = xmlElements(xml, "Blob")
    // An account with a hierarchical namespace also lists its directories.
    .filter((blob) => xmlText(blob, "ResourceType") !== "directory")
    .map((blob) => ({
      key: xmlText(blob, "Name"),
      size: xmlText(blob, "Content-Length"),
      time: xmlText(blob, "Last-Modified"),
    }));
  return { items, nextToken: xmlText(xml, "NextMarker") };
}

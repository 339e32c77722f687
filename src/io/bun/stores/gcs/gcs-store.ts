/** Stores objects in a bucket of Google Cloud Storage, through its JSON API. */
import type { StoreBackend } from "../../../object-store.ts";
import {
  type BucketAddress,
  baseUrlOf,
  type Environment,
  parseEndpoint,
} from "../bucket-address.ts";
import { BucketStore, type Listing } from "../bucket-store.ts";
import { encodeComponent, encodeQuery, withHeaders } from "../http.ts";
import { parseGcsRejection, parseJson } from "./gcs-errors.ts";
import { fetchGoogleToken } from "./google-credentials.ts";

const ANONYMOUS = { credentials: "", expiresAtMs: Infinity };
const LISTED_FIELDS = "kind,nextPageToken,items(name,size,timeCreated)";

interface ListDocument {
  readonly kind?: string;
  readonly nextPageToken?: string;
  readonly items?: { readonly name: string; readonly size: string; readonly timeCreated: string }[];
}

/** Returns a message if a setting is invalid. `endpointFlag` may be empty. */
export function openGcsStore(
  address: BucketAddress,
  endpointFlag: string,
  environment: Environment,
): StoreBackend | string {
  const host = endpointFlag === "" ? environment.STORAGE_EMULATOR_HOST : undefined;
  const emulator = host && (host.includes("://") ? host : `http://${host}`);
  const endpoint = parseEndpoint(endpointFlag || emulator || "storage.googleapis.com");
  if (typeof endpoint === "string") return endpoint;
  const objectsUrl = `${baseUrlOf(endpoint)}/storage/v1/b/${address.bucket}/o`;
  const uploadUrl = `${baseUrlOf(endpoint)}/upload/storage/v1/b/${address.bucket}/o`;
  const kmsKeyName = address.parameters["kms-key"] ?? "";
  return new BucketStore<string>(address, {
    bucketUrl: () => objectsUrl,
    fetchCredentials: async () => (emulator ? ANONYMOUS : fetchGoogleToken(environment)),
    authorize: (request, token) =>
      token === "" ? request : withHeaders(request, { authorization: `Bearer ${token}` }),
    createRequest: (name, md5) => ({
      method: "POST",
      url: `${uploadUrl}?${encodeQuery({ uploadType: "media", name, ifGenerationMatch: "0", kmsKeyName })}`,
      headers: { "content-type": "application/octet-stream", "x-goog-hash": `md5=${md5}` },
    }),
    objectRequest: (method, key) => ({
      method,
      url: `${objectsUrl}/${encodeComponent(key)}${method === "GET" ? "?alt=media" : ""}`,
    }),
    listRequest: (prefix, pageToken, startOffset) => ({
      method: "GET",
      url: `${objectsUrl}?${encodeQuery({ prefix, pageToken, startOffset, fields: LISTED_FIELDS })}`,
    }),
    parseListing,
    parseRejection: parseGcsRejection,
  });
}

function parseListing(text: string): Listing | null {
  const { kind, items = [], nextPageToken = "" } = parseJson<ListDocument>(text) ?? {};
  if (kind !== "storage#objects") return null;
  return {
    items: items.map(({ name, size, timeCreated }) => ({ key: name, size, time: timeCreated })),
    nextToken: nextPageToken,
  };
}

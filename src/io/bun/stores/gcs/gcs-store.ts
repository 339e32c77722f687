/** Stores objects in a bucket of Google Cloud Storage, through its JSON API. */
import { utf8Text } from "../../../../base/bytes.ts";
import type { ListPage, StoreAttempt, StoreBackend } from "../../../object-store.ts";
import {
  type BucketAddress,
  baseUrlOf,
  type Environment,
  parseEndpoint,
} from "../bucket-address.ts";
import { BucketClient } from "../bucket-client.ts";
import {
  encodeComponent,
  encodeQuery,
  malformedListing,
  md5Of,
  modifiedMsOf,
  withHeaders,
} from "../http.ts";
import { BUCKET_NOT_FOUND, parseGcsRejection, parseJson } from "./gcs-errors.ts";
import { fetchGoogleToken } from "./google-credentials.ts";

const ANONYMOUS = { credentials: "", expiresAtMs: Infinity };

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
  const client = new BucketClient<string>({
    fetchCredentials: async () => (emulator ? ANONYMOUS : fetchGoogleToken(environment)),
    authorize: (request, token) =>
      token === "" ? request : withHeaders(request, { authorization: `Bearer ${token}` }),
    parseRejection: parseGcsRejection,
  });
  return new GcsStore(address, baseUrlOf(endpoint), client);
}

class GcsStore implements StoreBackend {
  readonly url: string;
  readonly #address: BucketAddress;
  readonly #objectsUrl: string;
  readonly #uploadUrl: string;
  readonly #client: BucketClient<string>;

  constructor(address: BucketAddress, endpoint: string, client: BucketClient<string>) {
    this.url = address.url;
    this.#address = address;
    this.#objectsUrl = `${endpoint}/storage/v1/b/${address.bucket}/o`;
    this.#uploadUrl = `${endpoint}/upload/storage/v1/b/${address.bucket}/o`;
    this.#client = client;
  }

  async create(name: string, body: Uint8Array, attempt: StoreAttempt): Promise<boolean> {
    const query = encodeQuery({
      uploadType: "media",
      name: this.#address.prefix + name,
      ifGenerationMatch: "0",
      kmsKeyName: this.#address.parameters["kms-key"] ?? "",
    });
    const headers = {
      "content-type": "application/octet-stream",
      "x-goog-hash": `md5=${await md5Of(body)}`,
    };
    const request = { method: "POST", url: `${this.#uploadUrl}?${query}`, headers, body };
    // A violated organization policy has the status 412, too.
    const isTaken = (status: number, code: string): boolean =>
      status === 412 && (code === "conditionNotMet" || code === "");
    const label = `write ${this.url}/${name}`;
    return (await this.#client.send(label, request, attempt, isTaken)) !== null;
  }

  async read(name: string, attempt: StoreAttempt): Promise<Uint8Array | null> {
    const request = { method: "GET", url: `${this.#urlOf(name)}?alt=media` };
    const response = await this.#client.send(
      `read ${this.url}/${name}`,
      request,
      attempt,
      isMissing,
    );
    return response?.body ?? null;
  }

  async list(prefix: string, attempt: StoreAttempt, token: string): Promise<ListPage> {
    const label = `list ${this.url}/${prefix}`;
    const query = encodeQuery({
      prefix: this.#address.prefix + prefix,
      pageToken: token,
      fields: "kind,nextPageToken,items(name,size,timeCreated)",
    });
    const request = { method: "GET", url: `${this.#objectsUrl}?${query}` };
    const response = (await this.#client.send(label, request, attempt))!;
    const page = parseJson<ListDocument>(utf8Text(response.body));
    if (page?.kind !== "storage#objects") throw malformedListing(label);
    const objects = (page.items ?? []).map((item) => ({
      name: item.name.slice(this.#address.prefix.length),
      bytes: Number(item.size),
      modifiedMs: modifiedMsOf(item.timeCreated, response),
    }));
    return { objects, nextToken: page.nextPageToken ?? "" };
  }

  async remove(name: string, attempt: StoreAttempt): Promise<void> {
    const request = { method: "DELETE", url: this.#urlOf(name) };
    await this.#client.send(`remove ${this.url}/${name}`, request, attempt, isMissing);
  }

  #urlOf(name: string): string {
    return `${this.#objectsUrl}/${encodeComponent(this.#address.prefix + name)}`;
  }
}

function isMissing(status: number, code: string): boolean {
  return status === 404 && code !== BUCKET_NOT_FOUND;
}

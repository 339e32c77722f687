/** Stores objects in a bucket of S3, or of a store with the same API. */
import { utf8Text } from "../../../base/bytes.ts";
import {
  type ListPage,
  ObjectStoreError,
  type StoreAttempt,
  type StoreBackend,
} from "../../object-store.ts";
import type { AwsSettings } from "./aws-settings.ts";
import { signAwsRequest } from "./aws-signature.ts";
import {
  encodePath,
  encodeQuery,
  type HttpResponse,
  malformedListing,
  md5Of,
  modifiedMsOf,
  rejectionError,
  sendRequest,
} from "./http.ts";
import { s3Rejection } from "./s3-errors.ts";
import { xmlElements, xmlText } from "./xml.ts";

/** Time after which the settings are read again, because credentials expire. */
const SETTINGS_MS = 60_000;

export interface S3StoreOptions {
  readonly bucket: string;
  /** Prefix of all names; empty, or with a slash at its end. */
  readonly prefix: string;
  readonly settings: () => AwsSettings | string;
}

export class S3Store implements StoreBackend {
  readonly url: string;
  readonly #options: S3StoreOptions;
  #settings: AwsSettings | null = null;
  #readAtMs = 0;

  constructor(options: S3StoreOptions) {
    this.#options = options;
    this.url = `s3://${options.bucket}/${options.prefix}`.replace(/\/$/, "");
  }

  async create(name: string, bytes: Uint8Array, attempt: StoreAttempt): Promise<boolean> {
    const label = `write ${this.url}/${name}`;
    // Buckets with Object Lock require the checksum.
    const headers = { "if-none-match": "*", "content-md5": await md5Of(bytes) };
    const response = await this.#send(label, "PUT", this.#path(name), attempt, headers, bytes);
    if (response.ok || response.status === 412) return response.ok;
    throw this.#error(label, response);
  }

  async read(name: string, attempt: StoreAttempt): Promise<Uint8Array | null> {
    const label = `read ${this.url}/${name}`;
    const response = await this.#send(label, "GET", this.#path(name), attempt);
    if (response.ok) return response.body;
    const error = this.#error(label, response);
    if (error.code === "NoSuchKey") return null;
    throw error;
  }

  async list(prefix: string, attempt: StoreAttempt, token: string): Promise<ListPage> {
    const label = `list ${this.url}/${prefix}`;
    const root = this.#options.prefix;
    const query = encodeQuery({
      "list-type": "2",
      prefix: root + prefix,
      "continuation-token": token,
    });
    const response = await this.#send(label, "GET", `/?${query}`, attempt);
    if (!response.ok) throw this.#error(label, response);
    const xml = utf8Text(response.body);
    const isTruncated = xmlText(xml, "IsTruncated") === "true";
    const nextToken = isTruncated ? xmlText(xml, "NextContinuationToken") : "";
    if (!xml.includes("</ListBucketResult>") || (isTruncated && nextToken === "")) {
      throw malformedListing(label);
    }
    const objects = xmlElements(xml, "Contents").map((item) => ({
      name: xmlText(item, "Key").slice(root.length),
      bytes: Number(xmlText(item, "Size")),
      modifiedMs: modifiedMsOf(xmlText(item, "LastModified"), response),
    }));
    return { objects, nextToken };
  }

  async remove(name: string, attempt: StoreAttempt): Promise<void> {
    const label = `remove ${this.url}/${name}`;
    const response = await this.#send(label, "DELETE", this.#path(name), attempt);
    if (response.ok) return;
    const error = this.#error(label, response);
    if (error.status !== 404 || error.code === "NoSuchBucket") throw error;
  }

  #path(name: string): string {
    return `/${encodePath(this.#options.prefix + name)}`;
  }

  #send(
    label: string,
    method: string,
    path: string,
    attempt: StoreAttempt,
    headers: Record<string, string> = {},
    body?: Uint8Array,
  ): Promise<HttpResponse> {
    const nowMs = performance.now();
    if (this.#settings === null || nowMs - this.#readAtMs >= SETTINGS_MS) {
      const settings = this.#options.settings();
      if (typeof settings === "string") throw new ObjectStoreError(`${label}: ${settings}`);
      this.#settings = settings;
      this.#readAtMs = nowMs;
    }
    const { region } = this.#settings;
    const endpoint = this.#settings.endpoint || `s3.${region}.amazonaws.com`;
    const origin = (endpoint.includes("://") ? endpoint : `https://${endpoint}`).replace(
      /\/+$/,
      "",
    );
    const request = { method, url: `${origin}/${this.#options.bucket}${path}`, headers, body };
    return sendRequest(label, signAwsRequest(request, this.#settings, region, new Date()), attempt);
  }

  #error(label: string, response: HttpResponse): ObjectStoreError {
    return rejectionError(label, s3Rejection(response, this.#settings!.region));
  }
}

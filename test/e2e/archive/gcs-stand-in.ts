// A stand-in for the JSON API of Google Cloud Storage with one bucket, written from its documentation. Like the real
// service, it may return pages that are short or empty although more objects follow.

import { BUCKET } from "./s3-server.ts";

const PAGE_SIZE = 400;

function failure(code, reason, message) {
  const error = { code, message, errors: [{ domain: "global", reason, message }] };
  return Response.json({ error }, { status: code });
}

export class GcsStandIn {
  objects = new Map();
  /** Reason with which the removal or replacement of any object is rejected; null if both are allowed. */
  protection = null;

  async respond(request) {
    const { pathname, searchParams: query } = new URL(request.url);
    const route = /^(\/upload)?\/storage\/v1\/b\/([^/]+)\/o(?:\/([^/]+))?$/.exec(pathname);
    if (route === null) return failure(400, "invalid", "Unknown path");
    const [, isUpload, bucket, encodedName] = route;
    const isDownload = query.get("alt") === "media";
    const notFound = (message) =>
      isDownload ? new Response(message, { status: 404 }) : failure(404, "notFound", message);
    if (bucket !== BUCKET) return notFound("The specified bucket does not exist.");
    if (isUpload) return this.#insert(request, query);
    if (encodedName === undefined) return this.#list(query);
    const name = decodeURIComponent(encodedName);
    const object = this.objects.get(name);
    if (object === undefined) return notFound(`No such object: ${bucket}/${name}`);
    const last = /^bytes=0-(\d+)$/.exec(request.headers.get("range"))?.[1];
    if (last) return new Response(object.bytes.slice(0, Number(last) + 1), { status: 206 });
    if (request.method === "GET") {
      return isDownload ? new Response(object.bytes) : Response.json(object.resource);
    }
    if (this.protection !== null) return failure(403, this.protection, "The object is protected");
    this.objects.delete(name);
    return new Response(null, { status: 204 });
  }

  async #insert(request, query) {
    const name = query.get("name");
    const bytes = await request.bytes();
    if (request.method !== "POST" || query.get("uploadType") !== "media" || !name) {
      return failure(400, "invalid", "Invalid upload");
    }
    const md5Hash = new Bun.CryptoHasher("md5").update(bytes).digest("base64");
    if (![null, `md5=${md5Hash}`].includes(request.headers.get("x-goog-hash"))) {
      return failure(400, "invalid", "The hash does not match");
    }
    if (this.protection !== null && this.objects.has(name)) {
      return failure(403, this.protection, "The object is protected");
    }
    if (query.get("ifGenerationMatch") === "0" && this.objects.has(name)) {
      return failure(412, "conditionNotMet", "A precondition did not hold");
    }
    const resource = { name, size: String(bytes.length), timeCreated: new Date().toISOString() };
    this.objects.set(name, { bytes, resource });
    return Response.json(resource);
  }

  #list(query) {
    const kind = "storage#objects";
    const token = query.get("pageToken");
    if (token === null) return Response.json({ kind, nextPageToken: "+/=" });
    const after = Buffer.from(token.slice("+/=".length), "base64").toString();
    const names = [...this.objects.keys()]
      .filter((name) => name.startsWith(query.get("prefix") ?? "") && name > after)
      .filter((name) => name >= (query.get("startOffset") ?? ""))
      .sort();
    const items = names.slice(0, PAGE_SIZE).map((name) => this.objects.get(name).resource);
    const next = names.length > PAGE_SIZE && Buffer.from(items.at(-1).name).toString("base64");
    return Response.json({
      kind,
      ...(items.length > 0 && { items }),
      ...(next && { nextPageToken: `+/=${next}` }),
    });
  }
}

// The requests that are sent to each kind of bucket, and the handling of every kind of response.

import { afterAll, describe, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ATTEMPT, openBackend, openStore } from "./open-store.ts";

const stored = () => new Response(null, { headers: { etag: '"1"' } });
const BYTES = new Uint8Array(1);
let respond = () => new Response();
const server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: (request) => respond(request) });
afterAll(() => server.stop(true));

const ENVIRONMENT = {
  AWS_ACCESS_KEY_ID: "a",
  AWS_SECRET_ACCESS_KEY: "b",
  AWS_ENDPOINT_URL: server.url.origin,
  STORAGE_EMULATOR_HOST: server.url.origin,
  AZURE_STORAGE_CONNECTION_STRING: `BlobEndpoint=${server.url};SharedAccessSignature=sig=secret`,
};

function xmlError(status, code, headers = {}) {
  const body = `<Error><Code>${code}</Code><Message>It&apos;s wrong\nRequestId: 1</Message></Error>`;
  return new Response(body, { status, headers });
}

function jsonError(status, reason) {
  return Response.json({ error: { message: "It's wrong", errors: [{ reason }] } }, { status });
}

/** Returns the result of a write that gets this response, or its error. */
function createWith(scheme, response) {
  respond = () => response;
  const backend = openBackend(`${scheme}://bucket/prefix`, ENVIRONMENT);
  return backend.create("a", BYTES, ATTEMPT).catch((error) => error);
}

/** Returns the request for a write. */
async function createRequest(address, bytes = BYTES) {
  const seen = Promise.withResolvers();
  respond = async (request) => {
    const headers = Object.fromEntries(request.headers);
    seen.resolve({ url: new URL(request.url), headers, body: await request.bytes() });
    return stored();
  };
  await openStore(address, ENVIRONMENT).create("a", bytes);
  return seen.promise;
}

test.each(["s3", "gs", "azblob"])(
  "a proxy's page does not confirm a write to %s",
  async (scheme) => {
    const page = new Response("<html>Maintenance</html>", {
      headers: { "content-type": "text/html" },
    });
    expect(await createWith(scheme, page)).toMatchObject({
      code: "ForeignResponse",
      isTransient: true,
    });
  },
);

test.each(["s3", "gs", "azblob"])("a bare 200 does not confirm a write to %s", async (scheme) => {
  expect(await createWith(scheme, new Response())).toMatchObject({ code: "ForeignResponse" });
});

test.each([206, 403, 416])("the start of an object is read if a range gets %d", async (status) => {
  respond = ({ headers }) =>
    headers.get("range") === "bytes=0-1" ? new Response("ab", { status }) : new Response("abc");
  const start = await openStore("s3://bucket/prefix", ENVIRONMENT).readStart("a", 2);
  expect(start).toHaveLength(status === 206 ? 2 : 3);
});

describe("an error is classified by its code", () => {
  test.each([
    ["s3", 412, "PreconditionFailed"],
    ["gs", 412, "conditionNotMet"],
    ["azblob", 409, "BlobAlreadyExists"],
    ["azblob", 412, "ConditionNotMet"],
  ])("%s %d %s means that the object exists", async (scheme, status, code) => {
    const response = (scheme === "gs" ? jsonError : xmlError)(status, code);
    expect(await createWith(scheme, response)).toBe(false);
  });

  test.each([
    ["s3", 409, "ConditionalRequestConflict", true, ""],
    ["s3", 400, "RequestTimeout", true, ""],
    ["s3", 503, "SlowDown", true, "throttling"],
    ["s3", 403, "AccessDenied", false, "s3:PutObject"],
    ["s3", 403, "RequestTimeTooSkewed", true, "clock"],
    ["s3", 400, "ExpiredToken", false, "expired"],
    ["s3", 501, "NotImplemented", false, "conditional writes"],
    ["gs", 403, "rateLimitExceeded", true, "throttling"],
    ["gs", 403, "forbidden", false, "roles/storage.objectUser"],
    ["gs", 412, "orgPolicyConstraintFailed", false, ""],
    ["azblob", 400, "Md5Mismatch", true, ""],
    ["azblob", 503, "ServerBusy", true, "throttling"],
    ["azblob", 409, "ContainerBeingDeleted", false, ""],
    ["azblob", 403, "AuthorizationPermissionMismatch", false, "Storage Blob Data Contributor"],
  ])("%s %d %s", async (scheme, status, code, isTransient, hint) => {
    const error = await createWith(scheme, (scheme === "gs" ? jsonError : xmlError)(status, code));
    expect(error).toMatchObject({ status, code, isTransient });
    expect(error.message).toStartWith(
      `write ${scheme}://bucket/prefix/a: ${status} ${code} (It's wrong)`,
    );
    expect(error.message).toContain(hint);
  });
});

describe.each(["s3", "gs", "azblob"])("%s", (scheme) => {
  test.each([502, 520])("the error page %d of a gateway is transient", async (status) => {
    const error = await createWith(scheme, new Response("<html>", { status }));
    expect(error).toMatchObject({ status, isTransient: true });
  });

  test("a response that is not a listing never counts as an empty one", async () => {
    respond = () => new Response("{}");
    const listing = openBackend(`${scheme}://bucket`, ENVIRONMENT).list("", ATTEMPT, "");
    await expect(listing).rejects.toThrow("not a complete listing");
  });

  test("a closed port is named, and a secret is not", async () => {
    const closed = JSON.stringify(ENVIRONMENT).replaceAll(server.url.host, "127.0.0.1:1");
    const backend = openBackend(`${scheme}://bucket`, JSON.parse(closed));
    const error = await backend.read("a", ATTEMPT).catch((error) => error);
    expect(error.code).toBe("Unreachable");
    expect(error.message).toContain("http://127.0.0.1:1: cannot connect");
    expect(error.message).not.toContain("secret");
  });
});

test("a listing in the wrong region names the region of the bucket", async () => {
  respond = () => xmlError(301, "PermanentRedirect", { "x-amz-bucket-region": "eu-west-1" });
  await expect(openStore("s3://bucket", ENVIRONMENT).list("")).rejects.toThrow(
    /301 PermanentRedirect .*is in eu-west-1, not in us-east-1/,
  );
});

test.each([
  ["s3", "x-amz-date", "RequestTimeTooSkewed", /^20400101T0000/],
  ["azblob", "x-ms-date", "AuthenticationFailed", /01 Jan 2040 00:00/],
])(
  "%s requests are signed with the store's time after a rejection",
  async (scheme, header, code, time) => {
    let requests = 0;
    const date = "Sun, 01 Jan 2040 00:00:01 GMT";
    respond = ({ headers }) => {
      requests++;
      return time.test(headers.get(header)) ? stored() : xmlError(403, code, { date });
    };
    const store = openStore(`${scheme}://bucket`, ENVIRONMENT);
    await store.read("a");
    await store.read("a");
    expect(requests).toBe(3);
  },
);

test("large uploads and downloads report their progress", async () => {
  const bytes = new Uint8Array(1 << 20).fill(7);
  const progress = [];
  const attempt = { ...ATTEMPT, noteProgress: (count) => progress.push(count) };
  const backend = openBackend("s3://bucket", ENVIRONMENT);
  respond = async (request) => {
    const isWhole =
      (await request.bytes()).length === Number(request.headers.get("content-length"));
    return isWhole ? stored() : xmlError(411, "MissingContentLength");
  };
  await backend.create("a", bytes, attempt);
  expect(progress.splice(0)).toEqual([0, 1 << 18, 2 << 18, 3 << 18]);
  respond = () => new Response(bytes);
  expect(await backend.read("a", attempt)).toEqual(bytes);
  expect(progress.at(-1)).toBe(bytes.length);
});

test("a truncated S3 listing without a continuation token is an error", async () => {
  respond = () =>
    new Response("<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>");
  const listing = openBackend("s3://bucket", ENVIRONMENT).list("", ATTEMPT, "");
  await expect(listing).rejects.toThrow("not a complete listing");
});

test("the directories of a hierarchical namespace in Azure are not listed", async () => {
  const blob = (name, type) =>
    `<Blob><Name>${name}</Name><ResourceType>${type}</ResourceType></Blob>`;
  const blobs = blob("log", "directory") + blob("log/1", "file");
  respond = () => new Response(`<EnumerationResults>${blobs}<NextMarker /></EnumerationResults>`);
  expect(await openStore("azblob://bucket", ENVIRONMENT).list("")).toMatchObject([
    { name: "log/1" },
  ]);
});

test("an object is written with its checksum", async () => {
  const bytes = new Uint8Array(600_000).fill(7);
  const md5 = new Bun.CryptoHasher("md5").update(bytes).digest("base64");
  const s3 = await createRequest("s3://bucket", bytes);
  expect(s3).toMatchObject({ body: bytes, headers: { "content-md5": md5 } });
  expect((await createRequest("gs://bucket", bytes)).headers["x-goog-hash"]).toBe(`md5=${md5}`);
  expect((await createRequest("azblob://bucket", bytes)).headers["content-md5"]).toBe(md5);
});

test("server-side encryption is requested as the address says", async () => {
  const key = "arn:aws:kms:us-east-1:1:key/2";
  const { headers, url } = await createRequest(`s3://bucket/prefix?kms-key=${key}`);
  expect(url.pathname).toBe("/bucket/prefix/a");
  expect(headers["x-amz-server-side-encryption"]).toBe("aws:kms");
  expect(headers["x-amz-server-side-encryption-aws-kms-key-id"]).toBe(key);
  expect(headers.authorization).toContain(";x-amz-server-side-encryption-aws-kms-key-id");
  const managed = await createRequest("s3://bucket?sse=AES256");
  expect(managed.headers["x-amz-server-side-encryption"]).toBe("AES256");
  const google = await createRequest("gs://bucket?kms-key=projects/p/cryptoKeys/k");
  expect(google.url.searchParams.get("kmsKeyName")).toBe("projects/p/cryptoKeys/k");
  const azure = await createRequest("azblob://bucket?encryption-scope=etcd");
  expect(azure.headers["x-ms-encryption-scope"]).toBe("etcd");
});

test("keys that stop working are read again, and the request is retried once", async () => {
  const directory = mkdtempSync(join(tmpdir(), "cairn-aws-"));
  const path = join(directory, "credentials");
  const writeKey = (id) =>
    writeFileSync(path, `[default]\naws_access_key_id=${id}\naws_secret_access_key=s`);
  const store = openStore("s3://bucket", {
    AWS_SHARED_CREDENTIALS_FILE: path,
    AWS_ENDPOINT_URL: server.url.origin,
  });
  const used = [];
  let valid = "one";
  respond = (request) => {
    used.push(/Credential=(\w+)/.exec(request.headers.get("authorization"))[1]);
    return used.at(-1) === valid ? stored() : xmlError(400, "ExpiredToken");
  };
  writeKey(valid);
  await store.read("a");
  valid = "two";
  writeKey(valid);
  await store.read("a");
  valid = "three";
  await expect(store.read("a")).rejects.toThrow("ExpiredToken");
  writeFileSync(path, "");
  await expect(store.read("a")).rejects.toThrow("from the AWS profile default");
  rmSync(directory, { recursive: true });
  await expect(store.read("a")).rejects.toThrow("credentials does not exist");
  expect(used).toEqual(["one", "one", "two", "two", "two"]);
});

test("an attempt that needs a new connection takes none from the pool", async () => {
  const backend = openBackend("s3://bucket", ENVIRONMENT);
  const ports = [];
  respond = (request) => ports.push(server.requestIP(request).port) && stored();
  for (let count = 0; count < 10; count++) await backend.read("a", ATTEMPT);
  const pooled = new Set(ports).size;
  expect(pooled).toBeLessThan(10);
  const attempt = Object.assign({ needsNewConnection: true }, ATTEMPT);
  await backend.read("a", attempt);
  await backend.create("a", BYTES, attempt);
  expect(new Set(ports).size).toBe(pooled + 2);
});

describe("the requests of a shared store", () => {
  const date = new Date(1e12).toUTCString();
  const replace = () => openBackend("s3://bucket", ENVIRONMENT).replace("a", BYTES, '"1"', ATTEMPT);
  const read = (known) => openBackend("s3://bucket", ENVIRONMENT).readVersion("a", known, ATTEMPT);
  const stubFetch = (init) =>
    spyOn(globalThis, "fetch").mockImplementation(async () => new Response(null, init));

  test.each([
    [404, "NoSuchKey"],
    [409, "ConditionalRequestConflict"],
    [412, "PreconditionFailed"],
    [429, "TooManyRequests"],
  ])("%d leaves a replacement unconfirmed", async (status, code) => {
    const conditions = [];
    respond = ({ headers }) => {
      conditions.push(headers.get("if-match"), headers.get("if-none-match"));
      return xmlError(status, code);
    };
    expect([await replace(), conditions]).toEqual([null, ['"1"', null]]);
  });

  test.each([403, 503])("%d fails a replacement", async (status) => {
    respond = () => xmlError(status, "Other");
    expect(await replace().catch((error) => error)).toMatchObject({ status });
  });

  test("a 304 may state the object's length, and is valid only for a conditional read", async () => {
    using _ = stubFetch({ status: 304, headers: { date, "content-length": "100" } });
    expect(await read('"1"')).toEqual({ version: '"1"', dateMs: 1e12, bytes: null });
    await expect(read("")).rejects.toThrow("304");
    await expect(replace()).rejects.toThrow("304");
  });

  test.each([{ date }, { etag: '"1"' }])("a response with only %j is an error", async (headers) => {
    using _ = stubFetch({ headers });
    await expect(read("")).rejects.toThrow("lacks the header ETag or Date");
  });

  test.each([
    ["gs", "one write per second", {}],
    ["s3", "is in R2", { AWS_ENDPOINT_URL: "https://account.r2.cloudflarestorage.com" }],
    ["s3", "is in R2", { AWS_ENDPOINT_URL: "https://account.eu.r2.cloudflarestorage.com/" }],
  ])("%s is refused before any request: %s", async (scheme, cause, variables) => {
    using fetch = stubFetch({ status: 500 });
    const backend = openBackend(`${scheme}://bucket`, { ...ENVIRONMENT, ...variables });
    await expect(backend.readVersion("a", "", ATTEMPT)).rejects.toThrow(cause);
    expect(fetch).not.toHaveBeenCalled();
  });
});

// A store with S3's API that answers in every way that real ones do.

import { afterEach, beforeEach, expect, test } from "bun:test";
import { awsSettings } from "../../src/io/bun/stores/aws-settings.ts";
import { S3Store } from "../../src/io/bun/stores/s3-store.ts";
import { withRetries } from "./with-retries.ts";

type Answer = (request: Request) => Response | Promise<Response>;

let server: Bun.Server<undefined>;
let answer: Answer;
let backend: S3Store;
let store;

beforeEach(() => {
  server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: (request) => answer(request),
  });
  const settings = {
    AWS_ACCESS_KEY_ID: "a",
    AWS_SECRET_ACCESS_KEY: "b",
    AWS_ENDPOINT_URL: server.url.origin,
  };
  const place = { bucket: "test-bucket", prefix: "some/prefix/" };
  backend = new S3Store({ ...place, settings: () => awsSettings(settings) });
  store = withRetries(backend);
});

afterEach(() => server.stop(true));

function problem(status: number, code: string, message: string): Response {
  return new Response(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`, {
    status,
  });
}

function listOf(keys: readonly string[], more = ""): Response {
  const contents = keys.map((key) => `<Contents><Key>${key}</Key><Size>3</Size></Contents>`);
  const xml = `<?xml version="1.0" encoding="UTF-8"?>\n<ListBucketResult>${contents.join("")}${more}</ListBucketResult>`;
  return new Response(xml, { headers: { "content-type": "application/xml" } });
}

test("an error says what the store says", async () => {
  answer = () => problem(403, "AccessDenied", "Request has expired");
  await expect(store.read("a")).rejects.toThrow("403 AccessDenied (Request has expired)");
  await expect(store.create("a", new Uint8Array(1))).rejects.toThrow("(Request has expired)");
  await expect(store.remove("a")).rejects.toThrow("(Request has expired)");
});

test("an object is written with its hash, for stores that lock objects", async () => {
  const bytes = new Uint8Array(600_000).fill(7);
  let hash: string | null = null;
  answer = async (request) => {
    hash = request.headers.get("content-md5");
    expect((await request.bytes()).length).toBe(bytes.length);
    return new Response();
  };
  expect(await store.create("a", bytes)).toBe(true);
  expect(hash!).toBe(new Bun.CryptoHasher("md5").update(bytes).digest("base64"));
});

test("a list is in order, and never ends in the middle", async () => {
  const prefix = "some/prefix/";
  answer = () => listOf([`${prefix}b`, `${prefix}a`]);
  expect((await store.list("")).map(({ name }) => name)).toEqual(["a", "b"]);
  answer = () => listOf([`${prefix}a`], "<IsTruncated>true</IsTruncated>");
  await expect(backend.list("", { expectBytes() {} }, "")).rejects.toThrow(
    "not a complete listing",
  );
});

import { expect, test } from "bun:test";
import { parseBucketAddress } from "./bucket-address.ts";
import { BucketStore } from "./bucket-store.ts";
import { parseS3Rejection } from "./s3/s3-errors.ts";

test.each([
  ["s3://bkt/prod//db", 400, true],
  ["s3://bkt/prod\\db", 400, true],
  ["s3://bkt/prod/db", 400, false],
  ["s3://bkt/prod//db", 503, false],
])(
  "whether an error of %s with status %d names the cleaned prefix: %p",
  async (url, status, isNamed) => {
    const body = "<Error><Code>XMinioInvalidObjectName</Code></Error>";
    using server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: () => new Response(body, { status }),
    });
    const store = new BucketStore(parseBucketAddress(url), {
      fetchCredentials: async () => ({ credentials: {}, expiresAtMs: Infinity }),
      authorize: (request) => request,
      objectRequest: (method) => ({ method, url: server.url.href }),
      parseRejection: (response, method) => parseS3Rejection(response, method, ""),
    });
    const attempt = { signal: new AbortController().signal, noteProgress() {} };
    const { message } = await store.remove("a", attempt).catch((error) => error);
    expect(message).toContain("XMinioInvalidObjectName");
    expect(message.endsWith("use s3://bkt/prod/db")).toBe(isNamed);
  },
);

import { expect, test } from "bun:test";
import { accessPart } from "./access-control.ts";

test("a browser may not store a page, which can name keys and users", async () => {
  const options = { corsOrigins: [], hostWhitelist: [], certificateNamesCount: () => false };
  const part = accessPart(options).get("/metrics", () => new Response("keys"));
  const response = await part.request("/metrics", {}, { target: "/metrics" });
  expect([await response.text(), response.headers.get("cache-control")]).toEqual([
    "keys",
    "no-store",
  ]);
});

import { expect, test } from "bun:test";
import { SMALL_ANSWER_BYTES } from "./fetch-handler.ts";
import { sizedResponse, smallContentOf, withFieldsOf } from "./sized-response.ts";

test("a sized response has the members of the runtime's response", async () => {
  const response = sizedResponse('"é"', 404, { Vary: "Accept" });
  expect([response.ok, await response.json(), response.bodyUsed]).toEqual([false, "é", true]);
  // Hono answers HEAD in this way.
  const head = new Response(null, response);
  expect([head.status, ...head.headers]).toEqual([
    404,
    ["content-length", "4"],
    ["vary", "Accept"],
  ]);
});

test("only a small body bypasses the stream, on which large ones are counted", () => {
  const sized = (bytes) => sizedResponse(new Uint8Array(bytes), 200, {});
  expect(smallContentOf(sized(SMALL_ANSWER_BYTES - 1))).toHaveLength(SMALL_ANSWER_BYTES - 1);
  expect(smallContentOf(sized(SMALL_ANSWER_BYTES))).toBeNull();
  expect(smallContentOf(new Response("a"))).toBeNull();
});

test("fields for one connection are not sent, and a value cannot begin another header", () => {
  const headers = { "Content-Length": "0", Connection: "close", Vary: "Accept" };
  for (const response of [sizedResponse("", 200, headers), new Response(null, { headers })]) {
    expect(withFieldsOf(response, [])).toEqual(["content-length", "0", "vary", "Accept"]);
    for (const value of ["a\r\nb: c", "a\0b", "\u010a"]) {
      expect(() => response.headers.set("Location", value)).toThrow(TypeError);
    }
  }
});

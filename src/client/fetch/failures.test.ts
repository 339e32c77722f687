import { expect, test } from "bun:test";
import { networkError } from "./failures.ts";

// A write that counts as unsent is sent again, so it could be applied twice.
test.each([
  ["ECONNREFUSED", true],
  ["ENOTFOUND", true],
  ["UND_ERR_CONNECT_TIMEOUT", true],
  ["ECONNRESET", false],
  ["EPIPE", false],
  ["ETIMEDOUT", false],
  ["UND_ERR_SOCKET", false],
  ["UND_ERR_HEADERS_TIMEOUT", false],
])("after %s, it is %p that the request was certainly not sent", (code, isUnsent) => {
  const thrown = new TypeError("fetch failed", { cause: { code } });
  expect(networkError("http://a", thrown, false)).toMatchObject({ isUnsent });
});

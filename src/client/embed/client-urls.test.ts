import { expect, test } from "bun:test";
import { clientUrlsOf } from "./client-urls.ts";

test.each([
  [undefined, "http://127.0.0.1:7"],
  ["http://0.0.0.0:80", "http://127.0.0.1:80"],
  ["https://[::]:443", "https://127.0.0.1:443"],
  ["https://127.0.0.1:443,http://[::1]:80", "http://[::1]:80"],
  ["http://127.0.0.2:80,http://127.0.0.1:7", "http://127.0.0.1:7"],
  ["http://127.0.0.2:0", "http://127.0.0.2:7"],
  ["unix://socket:0", "unix://socket:0"],
])("a member that listens on %s is reached at %s", (flag, url) => {
  expect(clientUrlsOf(flag, 7).url).toBe(url);
});

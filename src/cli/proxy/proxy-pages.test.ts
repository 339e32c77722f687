import { expect, test } from "bun:test";
import { errNoLeader, errPermissionDenied, errUserEmpty } from "../../api/index.ts";
import { utf8Text } from "../../base/bytes.ts";
import { proxyPages } from "./proxy-pages.ts";

test.each([
  [errPermissionDenied.message, 200],
  [errUserEmpty.message, 503],
  [errNoLeader.message, 503],
])("/health reads the key of probes, and turns %j into status %d", async (message, status) => {
  const keys = [];
  const range = async ({ key }) => {
    keys.push(utf8Text(key));
    throw new Error(message);
  };
  const pages = proxyPages({ client: { kv: { range } }, counters: {}, endpoints: [] });
  const response = await pages(new Request("http://proxy/health"));
  expect([keys, response.status]).toEqual([["health"], status]);
});

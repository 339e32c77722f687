import { expect, test } from "bun:test";
import { resolveHost } from "./host-addresses.ts";

test("names and addresses resolve, and the empty host of a Unix socket does not", async () => {
  const resolve = (host) => new Promise((done) => resolveHost(host, done));
  expect(await resolve("localhost")).toContainAnyValues(["127.0.0.1", "::1"]);
  expect([await resolve("::1"), await resolve("")]).toEqual([["::1"], []]);
});

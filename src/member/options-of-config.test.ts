import { expect, spyOn, test } from "bun:test";
import { RetryingStore, silentLogger } from "../io/index.ts";
import { memberOptions } from "./options-of-config.ts";
import { makeConfig, noGivenFlags } from "./settings/index.ts";

test.each([
  ["", undefined],
  ["s3://bucket/pair", expect.stringContaining("http://127.0.0.1:1/bucket/pair")],
])("--witness=%s gives the member its store at --archive-endpoint", (witness, location) => {
  const { config } = makeConfig(noGivenFlags());
  const given = { ...config, witness, "archive-endpoint": "http://127.0.0.1:1" };
  const log = { ...silentLogger, named: () => silentLogger };
  expect(memberOptions(given, log, undefined, {}).witness?.location()).toEqual(location);
});

test("a witness of another scheme does not use the archive's endpoint", () => {
  const { config } = makeConfig(noGivenFlags());
  const places = { archive: "s3://bucket/pair", "archive-endpoint": "http://127.0.0.1:1" };
  const given = { ...config, ...places, witness: "gs://bucket/pair" };
  const log = { ...silentLogger, named: () => silentLogger };
  expect(memberOptions(given, log, undefined, {}).witness.location()).not.toContain("127.0.0.1");
});

test("a witness distrusts idle connections, because a failover waits for it", () => {
  using distrust = spyOn(RetryingStore.prototype, "distrustIdleConnections");
  const given = { ...makeConfig(noGivenFlags()).config, witness: "file:///witness" };
  memberOptions(given, { ...silentLogger, named: () => silentLogger }, undefined, {});
  expect(distrust).toHaveBeenCalledTimes(1);
});

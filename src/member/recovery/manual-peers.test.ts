import { expect, test } from "bun:test";
import { makeConfig, noGivenFlags } from "../settings/index.ts";
import { probeQuorum } from "./manual-peers.ts";

test.each([
  ["a healthy peer", "true", "a", 2, true],
  ["an unhealthy peer", "false", "a", 2, false],
  ["another cluster", "true", "b", 2, false],
  ["the member itself", "true", "a", 1, false],
])("the probe for a quorum reaches %s", async (_, health, clusterId, id, expected) => {
  const members = [{ id, name: "m", peerURLs: ["http://m.test:2380"] }];
  const headers = { "x-etcd-cluster-id": clusterId };
  await using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url }) => Response.json(url.endsWith("/members") ? members : { health }, { headers }),
  });
  const { config } = makeConfig(noGivenFlags());
  const self = { memberId: 1n, clusterId: 10n };
  expect(await probeQuorum(config, server.url.origin, self)).toBe(expected);
});

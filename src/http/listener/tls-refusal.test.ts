import { expect, test } from "bun:test";
import { once } from "node:events";
import { useTlsServers } from "../../tls/testing/tls-servers.ts";

const servers = useTlsServers();

test("while gRPC clients are turned away, a probe that also offers HTTP/2 gets HTTP/1.1", async () => {
  const { port, listener } = await servers.start(servers.files);
  const seen = [];
  for (const isRefusing of [true, false]) {
    listener.refuseClients(isRefusing);
    const probe = servers.connect(port, { ALPNProtocols: ["h2", "http/1.1"] });
    servers.cleanups.push(() => probe.destroy());
    await once(probe, "secureConnect");
    seen.push(probe.alpnProtocol, await servers.call(port));
  }
  expect([seen, servers.warnings]).toEqual([["http/1.1", "refused", "h2", "served"], []]);
});

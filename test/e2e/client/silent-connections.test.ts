/**
 * Connections stay open for days without a byte, and machines, routers and laptops vanish without a word. The system
 * can notice that if it was asked to.
 */
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { Client } from "../../../src/client/index.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { CertificateDirectory, makeAuthority } from "../../support/certificates.ts";
import { startFixture } from "../../support/grpc-fixture.ts";
import { needs } from "../../support/marks.ts";
import { until } from "../../support/until.ts";

const ESTABLISHED = "01";
const KEEPALIVE_TIMER = "02";

/** Counts the ends of connections with this port that have a timer for silence, as the kernel tells. */
function watchedEnds(port: number): number {
  const end = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  const rows = readFileSync("/proc/self/net/tcp", "utf8").split("\n").slice(1);
  return rows
    .map((row) => row.trim().split(/\s+/))
    .filter(([, local, remote, state]) => {
      return state === ESTABLISHED && (local?.endsWith(end) || remote?.endsWith(end));
    })
    .filter(([, , , , , timer]) => timer?.startsWith(KEEPALIVE_TIMER)).length;
}

needs("linux").test.each(["http", "https"])(
  "both ends of a silent connection find out when the other one is gone (%s)",
  async (scheme) => {
    const directory = new CertificateDirectory();
    const authority = await makeAuthority();
    const { cert, key } = await authority.issue("server");
    const tls = {
      certFile: directory.write("cert.pem", cert),
      keyFile: directory.write("key.pem", key),
    };
    const url = `${scheme}://127.0.0.1:0`;
    const { port, listener } = await startFixture({}, { url, ...(scheme === "https" && { tls }) });
    const endpoints = [`${scheme}://127.0.0.1:${port}`];
    const client = new Client({ clock: new BunClock(), endpoints, tls: { ca: authority.cert } });
    await client.kv.range({ key: new Uint8Array([1]) });
    await until(() => watchedEnds(port) === 2);
    expect(watchedEnds(port)).toBe(2);
    client.close();
    await listener.stop(0);
    directory.remove();
  },
);

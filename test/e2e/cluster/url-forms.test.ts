// A member serves on every form of URL that etcd accepts.

import { expect } from "bun:test";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { long } from "../../support/marks.ts";
import { freePort, startMember } from "../../support/reference-etcd.ts";

long.test("a member serves with unusual listener and advertised URLs", async () => {
  const directory = mkdtempSync(join(tmpdir(), "cairn-url-forms-"));
  const socket = join(directory, "metrics.sock");
  const shared = `127.0.0.1:${await freePort()}`;
  const ports = { client: await freePort(), peer: await freePort() };
  const flags = [
    `--listen-client-urls=http://127.0.0.1:${await freePort()}?ignored`,
    `--listen-client-http-urls=HTTP://127.0.0.1:${ports.client},http://${shared},https://${shared}`,
    `--listen-metrics-urls=unix:${socket}`,
    // JavaScript's URL parser rejects the zone of an IPv6 address.
    "--advertise-client-urls=http://[::1%25lo]:2379",
    "--auto-tls",
  ];
  const member = await startMember({ kind: "cairn", directory, ports, flags });
  try {
    const responses = await Promise.all([
      fetch(`http://${shared}/health`),
      fetch(`https://${shared}/health`, { tls: { rejectUnauthorized: false } }),
      fetch("http://localhost/health", { unix: socket }),
    ]);
    expect(responses.map(({ status }) => status)).toEqual([200, 200, 200]);
  } finally {
    await member.remove();
  }
});

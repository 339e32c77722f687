// Members among name servers that are silent, that refuse, and that know IPv6 addresses alone.

import { afterAll, afterEach, expect } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { Client } from "../../../src/client/index.ts";
import { BunClock } from "../../../src/io/bun/index.ts";
import { CertificateDirectory, makeAuthority } from "../../support/certificates.ts";
import { TEST_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { canUsePrivateDns, PrivateDns } from "../../support/private-dns.ts";
import { freePort, type Member, startMember } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";

const { test } = long;

const SIX = "six.cairn.test";
const SILENT = ["a", "b", "c", "d"].map((name) => `${name}.silent.test`);

long.needs({ "a mount namespace": canUsePrivateDns() }).describe("name servers", () => {
  let member: Member | null = null;
  let dns: PrivateDns | null = null;

  const files = new CertificateDirectory();
  afterAll(() => files.remove());

  afterEach(async () => {
    await member?.remove();
    dns?.stop();
  });

  test(
    "a silent one does not stop writes, also where the runtime has two threads",
    async () => {
      const server = await PrivateDns.start({
        hosts: Object.fromEntries(SILENT.map((name) => [name, ""])),
        services: {},
      });
      dns = server;
      member = await startMember({
        kind: "cairn",
        flags: [`--max-learners=${SILENT.length}`],
        environment: { UV_THREADPOOL_SIZE: "2" },
        around: (command) => server.command(command),
      });
      const client = new Client({ clock: new BunClock(), endpoints: [member.endpoint] });
      for (const name of SILENT) {
        const peerURLs = [`http://${name}:2380`];
        await client.cluster.memberAdd({ peerURLs, isLearner: true }, {});
      }
      await until(() => server.asked.has(SILENT[0]!));
      for (let value = 0; value < 100; value++) {
        await client.kv.put({ key: utf8("k"), value: utf8(`${value}`) });
      }
      expect((await client.kv.range({ key: utf8("k") })).kvs[0]?.version).toBe(100);
      client.close();
    },
    TEST_MS,
  );

  test(
    "the members are found by names with IPv6 addresses, in the search list, behind a server that refuses",
    async () => {
      const ports = { client: await freePort(), peer: await freePort() };
      const service = { "_etcd-server._tcp.here.cairn.test": [{ host: SIX, port: ports.peer }] };
      const server = await PrivateDns.start({
        hosts: { [SIX]: "fd00::53:1" },
        services: service,
        searchDomain: "cairn.test",
        isBehindRefusal: true,
      });
      dns = server;
      member = await startMember({
        kind: "cairn",
        ports,
        isDiscovered: true,
        flags: [
          "--discovery-srv=here",
          `--initial-advertise-peer-urls=http://${SIX}:${ports.peer}`,
        ],
        around: (command) => server.command(command),
      });
      expect(member.log()).toContain(`"found-cluster":["m1=http://${SIX}:${ports.peer}"]`);
    },
    TEST_MS,
  );

  test(
    "members with one wildcard in their certificates meet where no address has a name",
    async () => {
      const authority = await makeAuthority();
      const { cert, key } = await authority.issue("member", { host: "*.cairn.test" });
      const names = ["m1", "m2"];
      const hosts = Object.fromEntries(names.map((name) => [`${name}.cairn.test`, "127.0.0.1"]));
      const server = await PrivateDns.start({ hosts, services: {} });
      dns = server;
      const ports = await Promise.all(
        names.map(async () => ({ client: await freePort(), peer: await freePort() })),
      );
      const urls = names.map((name, i) => `https://${name}.cairn.test:${ports[i]!.peer}`);
      const started = names.map((name, i) =>
        startMember({
          kind: "cairn",
          ports: ports[i]!,
          isDiscovered: true,
          flags: [
            ...[`--name=${name}`, `--initial-advertise-peer-urls=${urls[i]}`],
            `--initial-cluster=${names.map((each, k) => `${each}=${urls[k]}`)}`,
            `--listen-peer-urls=https://127.0.0.1:${ports[i]!.peer}`,
            `--peer-cert-file=${files.write("member.pem", cert)}`,
            `--peer-key-file=${files.write("member.key", key)}`,
            `--peer-trusted-ca-file=${files.write("ca.pem", authority.cert)}`,
            "--peer-client-cert-auth",
          ],
          around: (command) => server.command(command),
        }),
      );
      const [first, second] = await Promise.all(started);
      member = first!;
      await second!.remove();
    },
    TEST_MS,
  );
});

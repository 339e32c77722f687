// A member gets another authority, another certificate and another key while clients work with it: no request fails, on
// open connections or on new ones.

import { afterAll, expect } from "bun:test";
import * as http2 from "node:http2";
import { connect } from "node:tls";
import { CertificateDirectory, type Leaf, makeAuthority } from "../../support/certificates.ts";
import { envelope, rangeMessage, rawCall } from "../../support/grpc-fixture.ts";
import { TEST_MS, WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { type Member, startMember } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";

const CLIENTS = 8;
/** Half of the clients open a new connection after so many requests, the others keep theirs. */
const REQUESTS_PER_CONNECTION = 5;
const RANGE = "/etcdserverpb.KV/Range";

const directory = new CertificateDirectory();
let member: Member | null = null;
afterAll(async () => {
  await member?.remove();
  directory.remove();
});

long.test(
  "certificate, key and authorities are rotated under load without a failed request",
  async () => {
    const [old, next] = [await makeAuthority("old"), await makeAuthority("next")];
    const [oldServer, nextServer] = [await old.issue("server"), await next.issue("server")];
    let identity: Leaf = await old.issue("client");
    const tls = { ca: old.cert, cert: identity.cert, key: identity.key };
    const flags = [
      `--cert-file=${directory.write("server.pem", oldServer.cert)}`,
      `--key-file=${directory.write("server.key", oldServer.key)}`,
      `--trusted-ca-file=${directory.write("ca.pem", old.cert)}`,
    ];
    const running = await startMember({ kind: "cairn", flags, tls });
    member = running;
    const { port } = new URL(running.url);
    const open = () =>
      http2.connect(running.url, {
        createConnection: () =>
          connect({
            host: "127.0.0.1",
            port: Number(port),
            ALPNProtocols: ["h2"],
            ca: [old.cert, next.cert],
            cert: identity.cert,
            key: identity.key,
          }),
      });
    const counts = { served: 0, connections: 0 };
    const failures: string[] = [];
    let isOver = false;
    const work = async (keeps: boolean): Promise<void> => {
      while (!isOver) {
        const session = open();
        session.on("error", (error) => failures.push(String(error)));
        counts.connections++;
        for (let i = 0; !isOver && (keeps || i < REQUESTS_PER_CONNECTION); i++) {
          const { code } = await rawCall(session, RANGE, [envelope(rangeMessage("k"))]);
          if (code === "0") counts.served++;
          else failures.push(`code ${code}`);
          if (failures.length > 0) isOver = true;
        }
        session.close();
      }
    };
    const clients = Array.from({ length: CLIENTS }, (_, at) => work(at % 2 === 0));

    const textCount = (text: string) => running.log().split(text).length - 1;
    /** Until the member has taken over what was written, and has served more on new connections. */
    const settled = async (reloads: number) => {
      await until(() => isOver || textCount("reloaded TLS certificates") >= reloads, WAIT_MS);
      const { connections } = counts;
      await until(() => isOver || counts.connections > connections + CLIENTS, WAIT_MS);
    };
    directory.write("ca.pem", `${old.cert}\n${next.cert}\n`);
    await settled(1);
    directory.write("server.pem", nextServer.cert);
    await until(() => isOver || textCount("failed to reload TLS") === 1, WAIT_MS);
    directory.write("server.key", nextServer.key);
    await settled(2);
    identity = await next.issue("client");
    await settled(2);
    directory.write("ca.pem", next.cert);
    await settled(3);
    isOver = true;
    await Promise.all(clients);
    expect(failures).toEqual([]);
    expect(counts.served).toBeGreaterThan(counts.connections);
  },
  TEST_MS,
);

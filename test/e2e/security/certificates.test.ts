// Who gets in with which certificate, to a real etcd and to cairn: both must decide alike and say why alike, except where
// docs/reference/divergence.md says otherwise.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect } from "node:tls";
import {
  type Authority,
  CertificateDirectory,
  type Leaf,
  makeAuthority,
} from "../../support/certificates.ts";
import { TEST_MS } from "../../support/limits.ts";
import { needs } from "../../support/marks.ts";
import { type Member, startMember } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";

const DAY_MS = 24 * 3600 * 1000;
const yesterday = new Date(Date.now() - DAY_MS);

interface Kind {
  readonly name: string;
  issue(authority: Authority): Promise<Leaf>;
  /** By both; "etcd" by it alone. */
  readonly taken: boolean | "etcd";
}

async function below(authority: Authority, withChain: boolean): Promise<Leaf> {
  const intermediate = await authority.delegate("intermediate");
  const leaf = await intermediate.issue("below");
  return withChain ? { ...leaf, cert: `${leaf.cert}\n${intermediate.cert}\n` } : leaf;
}

const kinds: readonly Kind[] = [
  { name: "a good one", issue: (ca) => ca.issue("good"), taken: true },
  { name: "RSA", issue: (ca) => ca.issue("rsa", { algorithm: "RSA" }), taken: true },
  { name: "one below an intermediate", issue: (ca) => below(ca, true), taken: true },
  { name: "one whose intermediate is missing", issue: (ca) => below(ca, false), taken: false },
  {
    name: "one of a stranger",
    issue: async () => (await makeAuthority("x")).issue("x"),
    taken: false,
  },
  { name: "an expired one", issue: (ca) => ca.issue("old", { notAfter: yesterday }), taken: false },
  {
    name: "one signed with SHA-1",
    issue: (ca) => ca.issue("weak", { hash: "SHA-1" }),
    taken: false,
  },
  { name: "a server's", issue: (ca) => ca.issue("s", { purposes: ["serverAuth"] }), taken: false },
  {
    name: "one whose key may not sign",
    issue: (ca) => ca.issue("usage", { algorithm: "RSA", usages: ["keyEncipherment"] }),
    taken: "etcd",
  },
];

needs("etcd").describe("client certificates", () => {
  const directory = new CertificateDirectory();
  const members: Member[] = [];
  let authority: Authority;
  let revoked: Leaf;

  beforeAll(async () => {
    authority = await makeAuthority();
    const [server, probe] = [await authority.issue("server"), await authority.issue("probe")];
    revoked = await authority.issue("revoked");
    const overdue = await authority.revoke([revoked.serialNumber], yesterday);
    const flags = [
      `--cert-file=${directory.write("server.pem", server.cert)}`,
      `--key-file=${directory.write("server.key", server.key)}`,
      `--trusted-ca-file=${directory.write("ca.pem", authority.cert)}`,
      `--client-crl-file=${directory.write("crl.pem", overdue)}`,
    ];
    const tls = { ca: authority.cert, cert: probe.cert, key: probe.key };
    for (const kind of ["etcd", "cairn"] as const) {
      members.push(await startMember({ kind, flags, tls }));
    }
  }, TEST_MS);

  afterAll(async () => {
    for (const member of members) await member.remove();
    directory.remove();
  });

  /** Whether a request with this certificate got its answer, and why not by the member's log. */
  async function visit(
    member: Member,
    { cert, key }: Leaf,
  ): Promise<{ taken: boolean; why: string }> {
    const { client: port } = member.ports;
    const socket = connect({ host: "127.0.0.1", port, ca: authority.cert, cert, key });
    let answer = "";
    const closed = new Promise((resolve) => socket.on("close", resolve));
    socket.on("error", () => {});
    socket.on("data", (chunk) => {
      answer += chunk;
    });
    let place = "";
    socket.on("connect", () => {
      place = `127.0.0.1:${socket.localPort}"`;
    });
    socket.write("GET /health HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n");
    await closed;
    if (answer.startsWith("HTTP/1.1 200")) return { taken: true, why: "" };
    const refusal = () =>
      member
        .log()
        .split("\n")
        // The last line may be incomplete.
        .slice(0, -1)
        .find((line) => line.includes("rejected") && line.includes(place));
    await until(() => refusal() !== undefined);
    return { taken: false, why: JSON.parse(refusal()!).error };
  }

  test.each(kinds)(
    "$name",
    async ({ issue, taken }) => {
      const leaf = await issue(authority);
      const [theirs, ours] = [await visit(members[0]!, leaf), await visit(members[1]!, leaf)];
      expect([theirs.taken, ours.taken]).toEqual([taken !== false, taken === true]);
      // etcd also says what time it is.
      if (taken === false) expect(theirs.why).toStartWith(ours.why);
      expect(ours.why !== "").toBe(taken !== true);
    },
    TEST_MS,
  );

  test(
    "a revoked one, by a list that is overdue",
    async () => {
      const [theirs, ours] = [await visit(members[0]!, revoked), await visit(members[1]!, revoked)];
      expect(ours).toEqual(theirs);
      expect(ours.why).toBe(`transport: certificate serial ${revoked.serialNumber} revoked`);
    },
    TEST_MS,
  );
});

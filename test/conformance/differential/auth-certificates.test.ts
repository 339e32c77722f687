// Users who are known by the common name of their certificate (--client-cert-auth): the same verdicts as a real etcd.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { credentials } from "@grpc/grpc-js";
import { isTried } from "../../../src/io/testing/test-seed.ts";
import { CertificateDirectory, makeAuthority } from "../../support/certificates.ts";
import { TEST_MS } from "../../support/limits.ts";
import { needs } from "../../support/marks.ts";
import { type Member, startMember } from "../../support/reference-etcd.ts";
import { ADMIN_FORMS, FORMS } from "./auth-forms.ts";
import { AuthUsers, verdicts } from "./auth-users.ts";
import { GrpcClient } from "./grpc-client.ts";
import { compareSteps, subjectIsReference } from "./harness.ts";
import { Side } from "./side.ts";

/** Users of every shape, and a name that is no user's. */
const NAMES = ["root", "reader", "two that meet", "certified", "stranger"];

needs("etcd").describe("differential: users by certificate", () => {
  const directory = new CertificateDirectory();
  const members: Member[] = [];
  let sides: AuthUsers[] = [];
  let tls: { ca: string; cert: string; key: string };

  beforeAll(async () => {
    const authority = await makeAuthority();
    const server = await authority.issue("server");
    const write = (name: string, text: string) => directory.write(name, text);
    const flags = [
      ...["--bcrypt-cost=4", "--unsafe-no-fsync", "--client-cert-auth"],
      ...["--trusted-ca-file", write("ca.crt", authority.cert)],
      ...["--cert-file", write("server.crt", server.cert)],
      ...["--key-file", write("server.key", server.key)],
    ];
    const leaves = new Map<string, { cert: string; key: string }>();
    for (const name of NAMES) leaves.set(name, await authority.issue(name));
    tls = { ca: authority.cert, ...leaves.get("root")! };
    const credentialsOf = (name: string) => {
      const { cert, key } = leaves.get(name)!;
      return credentials.createSsl(...[authority.cert, key, cert].map((pem) => Buffer.from(pem)));
    };
    const open = async (kind: "etcd" | "cairn") => {
      const started = await startMember({ kind, flags, tls });
      members.push(started);
      // A server's name cannot be an address.
      const member = Object.assign(started, { endpoint: `localhost:${started.ports.client}` });
      const users = new AuthUsers(await Side.open(member, credentialsOf("root")));
      await users.prepare();
      for (const name of NAMES) {
        users.connections.set(
          `certificate of ${name}`,
          new GrpcClient(member.endpoint, credentialsOf(name)),
        );
      }
      return users;
    };
    sides = await Promise.all([open("etcd"), open(subjectIsReference ? "etcd" : "cairn")]);
  }, TEST_MS);

  afterAll(async () => {
    for (const { side, connections } of sides) {
      side.close();
      for (const connection of connections.values()) connection.close();
    }
    await Promise.all(members.map((member) => member.remove()));
    directory.remove();
  });

  test(
    "every form of every call has the same verdict",
    async () => {
      const all = [...FORMS, ...ADMIN_FORMS].filter(({ name }) => !/ (txn|branch)/.test(name));
      const forms = all.filter((_, i) => isTried(i));
      const [expected, seen] = await Promise.all(sides.map((users) => verdicts(users, forms)));
      compareSteps(expected!, seen!);
      expect(seen!.length).toBe(forms.length * NAMES.length);
    },
    TEST_MS,
  );

  test("the JSON gateway refuses administration by a certificate with a name", async () => {
    const answers = members.map(async ({ ports }) => {
      const url = `https://localhost:${ports.client}/v3/auth/user/list`;
      const answer = await fetch(url, { method: "POST", body: "{}", tls });
      return [answer.status, await answer.text()];
    });
    const [expected, seen] = await Promise.all(answers);
    expect(seen).toEqual(expected!);
    expect(seen![1]).toStartWith("CommonName of client");
  });
});

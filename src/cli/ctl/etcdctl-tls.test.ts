// Runs both programs with mutual TLS against a real etcd, for every form of endpoint and every kind
// of refusal.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { createPrivateKey } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Authority, type Leaf, makeAuthority } from "../../../test/support/certificates.ts";
import { TEST_MS } from "../../../test/support/limits.ts";
import { needs } from "../../../test/support/marks.ts";
import { type Member, startMember } from "../../../test/support/reference-etcd.ts";
import { type Outcome, runOurs, runReference } from "./testing/reference-program.ts";

async function unusableFiles(authority: Authority, client: Leaf): Promise<Record<string, string>> {
  const below = await authority.delegate("below");
  const chain = await below.issue("chain");
  const rsa = await authority.issue("rsa", { algorithm: "RSA" });
  const encrypted = {
    type: "pkcs8",
    format: "pem",
    cipher: "aes-128-cbc",
    passphrase: "x",
  } as const;
  return {
    empty: "",
    text: "no certificate\n",
    "cut.pem": client.cert.slice(0, 200),
    "broken.pem": client.cert.replace("MII", "MIJ"),
    "chain-reversed.pem": `${below.cert}\n${chain.cert}\n`,
    "chain.key": chain.key,
    "rsa.key": rsa.key,
    "encrypted.key": String(createPrivateKey(client.key).export(encrypted)),
  };
}

needs("etcd").describe("etcdctl over TLS", () => {
  const directory = mkdtempSync(join(tmpdir(), "cairn-ctl-tls-"));
  const file = (name: string) => join(directory, name);
  let member: Member;

  beforeAll(async () => {
    const authority = await makeAuthority();
    const stranger = await makeAuthority("a stranger");
    const [server, client] = [await authority.issue("server"), await authority.issue("client")];
    const texts = {
      "ca.pem": authority.cert,
      "other-ca.pem": stranger.cert,
      "server.pem": server.cert,
      "server.key": server.key,
      "client.pem": client.cert,
      "client.key": client.key,
      ...(await unusableFiles(authority, client)),
    };
    for (const [name, text] of Object.entries(texts)) writeFileSync(file(name), text);
    member = await startMember({
      kind: "etcd",
      tls: { ca: authority.cert, cert: client.cert, key: client.key },
      flags: [
        ...["--cert-file", file("server.pem"), "--key-file", file("server.key")],
        ...["--trusted-ca-file", file("ca.pem"), "--client-cert-auth"],
      ],
    });
  }, TEST_MS);

  afterAll(async () => {
    rmSync(directory, { recursive: true });
    await member?.remove();
  });

  async function both(endpoint: string, ...words: readonly string[]): Promise<Outcome[]> {
    const args = [`--endpoints=${endpoint}`, "--command-timeout=60s", ...words];
    return Promise.all([runOurs({ args }, ""), runReference({ args }, "")]);
  }

  const identity = () => [`--cert=${file("client.pem")}`, `--key=${file("client.key")}`];
  const trust = (name = "ca.pem") => `--cacert=${file(name)}`;

  test("with certificates, however the endpoint is named", async () => {
    const { port } = new URL(member.url);
    await both(member.url, trust(), ...identity(), "put", "a", "b");
    for (const endpoint of [
      member.url,
      member.endpoint,
      `localhost:${port}`,
      `[::1]:1,${member.url}`,
    ]) {
      const [ours, theirs] = await both(endpoint, trust(), ...identity(), "get", "a");
      expect({ endpoint, ...ours }).toEqual({ endpoint, stdout: "a\nb\n", stderr: "", code: 0 });
      expect(theirs).toEqual(ours!);
    }
    const [ours, theirs] = await both(
      member.url,
      "--insecure-skip-tls-verify",
      ...identity(),
      "get",
      "a",
    );
    expect(ours).toEqual(theirs!);
    expect(ours!.code).toBe(0);
  });

  const pairs = [
    ["none.pem", "client.key"],
    ["empty", "client.key"],
    ["text", "client.key"],
    ["cut.pem", "client.key"],
    ["client.key", "client.key"],
    ["broken.pem", "client.key"],
    ["chain-reversed.pem", "chain.key"],
    ["client.pem", "none.key"],
    ["client.pem", "empty"],
    ["client.pem", "client.pem"],
    ["client.pem", "server.key"],
    ["client.pem", "rsa.key"],
    ["client.pem", "encrypted.key"],
    ["client.pem", "."],
  ];

  test.each(pairs)("%s with %s says what the real one says", async (cert, key) => {
    const flags = [`--cert=${file(cert)}`, `--key=${file(key)}`];
    const [ours, theirs] = await both(member.url, trust(), ...flags, "get", "a");
    expect(ours).toEqual(theirs!);
    expect(ours!.code).toBe(128);
  });

  test("refused alike, without a word of the value", async () => {
    const attempts = [
      [member.url, "get", "a"],
      [member.url, trust(), "get", "a"],
      [member.url, trust("other-ca.pem"), ...identity(), "get", "a"],
      [`http://${member.endpoint}`, trust(), ...identity(), "get", "a"],
      [member.endpoint, "get", "a"],
    ];
    const compare = async ([endpoint = "", ...words]: readonly string[]) => {
      // Both programs retry until the timeout.
      const [ours, theirs] = await both(endpoint, "--command-timeout=2s", ...words);
      expect({ words, code: ours!.code, stdout: ours!.stdout }).toEqual({
        words,
        code: theirs!.code,
        stdout: "",
      });
      const last = (text: string) => text.trimEnd().split("\n").at(-1);
      expect(last(ours!.stderr)).toBe(last(theirs!.stderr));
    };
    await Promise.all(attempts.map(compare));
  });
});

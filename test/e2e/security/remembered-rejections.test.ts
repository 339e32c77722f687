// The way of a rejection from a listener to `doctor` and GET /cluster, and the requests that must not take it.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { runOurs } from "../../../src/cli/ctl/testing/reference-program.ts";
import { connect } from "../../../src/client/public/index.ts";
import { CertificateDirectory } from "../../support/certificates.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { freePort, startMember } from "../../support/reference-etcd.ts";
import { until } from "../../support/until.ts";
import { Authority } from "../member/doctor-tls.ts";

const files = new CertificateDirectory();
let member;
let plainUrl;
let tls;

beforeAll(async () => {
  tls = new Authority("current").issue("root");
  const ports = { client: await freePort(), peer: await freePort() };
  plainUrl = `http://127.0.0.1:${await freePort()}`;
  const flags = [
    `--listen-client-urls=https://127.0.0.1:${ports.client},${plainUrl}`,
    `--advertise-client-urls=${plainUrl}`,
    `--cert-file=${files.write("server.crt", tls.cert)}`,
    `--key-file=${files.write("server.key", tls.key)}`,
    `--trusted-ca-file=${files.write("ca.crt", tls.ca)}`,
    // A long election timeout keeps a busy machine from causing a finding.
    ...["--client-cert-auth", "--bcrypt-cost=4", "--election-timeout=50000"],
  ];
  member = await startMember({ kind: "cairn", flags, ports, tls });
  await using root = connect(plainUrl, { timeout: WAIT_MS });
  await root.etcd.userAdd({ name: "root", password: "secret" });
  await root.etcd.userGrantRole({ user: "root", role: "root" });
  await root.etcd.authEnable();
});
afterAll(async () => {
  await member?.remove();
  files.remove();
});

const page = async (path) => (await fetch(member.url + path, { tls })).json();

test("a caller without a certificate cannot pass the probe of `endpoint health`", async () => {
  await using kv = connect(plainUrl, { timeout: WAIT_MS });
  await expect(kv.etcd.range({ key: "health" })).rejects.toThrow("user name is empty");
  await expect(kv.etcd.alarm({ action: "GET" })).rejects.toThrow("user name is empty");
});

test("HTTP requests without credentials are not remembered", async () => {
  for (const path of ["/cluster", "/debug/top", "/kv/a", "/kv/", "/watch/a", "/leases"])
    expect((await fetch(plainUrl + path)).ok).toBe(false);
  for (const [method, path] of [
    ["PUT", "/kv/a"],
    ["POST", "/v3/kv/put"],
  ])
    expect((await fetch(plainUrl + path, { method, body: '{"key":"YQ=="}' })).ok).toBe(false);
  const { reports } = await page("/debug/vars?reports=own");
  expect(Object.values(reports)[0].rejections).toEqual([]);
});

test('a certificate of another CA rules out "All is well", but is no finding', async () => {
  const { cert, key } = new Authority("other").issue("app");
  await expect(fetch(member.url, { tls: { ...tls, cert, key } })).rejects.toThrow();
  await until(async () =>
    /^No check has failed, but m1 rejected .*unknown authority/.test(
      (await page("/cluster")).summary,
    ),
  );
  const args = ["doctor", "--user=root:secret", `--command-timeout=${WAIT_MS}ms`];
  await until(async () => {
    const { code, stdout } = await runOurs({ args }, plainUrl);
    return code === 0 && /m1 rejected .*\nNo check has failed/s.test(stdout);
  });
});

test("a gRPC call without credentials is remembered", async () => {
  await using kv = connect(plainUrl, { timeout: WAIT_MS });
  await expect(kv.etcd.put({ key: "a", value: "" })).rejects.toThrow("user name is empty");
  const { reports } = await page("/debug/vars?reports=own");
  expect(JSON.stringify(Object.values(reports)[0].rejections)).toContain("user name is empty");
});

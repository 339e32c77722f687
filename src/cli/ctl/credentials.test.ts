// Passwords and tokens reach only the cluster that they are meant for, and never the output.

import { afterAll, expect, test } from "bun:test";
import { CertificateDirectory, makeAuthority } from "../../../test/support/certificates.ts";
import { FlagSet } from "../args/index.ts";
import { errUnscripted, startScriptedMember } from "../testing/scripted-member.ts";
import { commandTargetOf } from "./command-target.ts";
import { GLOBAL_FLAGS } from "./global-flags.ts";
import { memberPage } from "./member-page.ts";
import { restoreCommandLine } from "./restore/restore-text.ts";
import { runScripted } from "./testing/run-scripted.ts";
import { tlsOptions } from "./tls-flags.ts";

const files = new CertificateDirectory();
afterAll(() => files.remove());

/** Each way to pass a secret, as flags and as an environment. */
const SECRETS = [
  ["--user=ann:secret", {}],
  ["--user=ann --password=secret", {}],
  ["--auth-jwt-token=secret", {}],
  ["--hex", { ETCDCTL_USER: "ann:secret" }],
  ["--user=ann", { ETCDCTL_PASSWORD: "secret" }],
  ["--hex", { ETCDCTL_AUTH_JWT_TOKEN: "secret" }],
];

function flagsOf(line) {
  const flags = new FlagSet(GLOBAL_FLAGS);
  expect(flags.parse(line.split(" "))).toBeNull();
  return flags;
}

/** Returns a script whose tokens are the passwords. `tokens` receives those of its reads. */
function echoing(tokens, reply) {
  return {
    Authenticate: ({ password }) => ({ token: password }),
    Range(_, call) {
      tokens.push(call.headers.token);
      return reply;
    },
  };
}

test.each(SECRETS)("%s with %j is used, but not printed", async (flags, environment) => {
  const tokens = [];
  const script = echoing(tokens, errUnscripted);
  const { stdout, stderr } = await runScripted(`get a --debug ${flags}`, script, { environment });
  expect(tokens).toEqual(["secret"]);
  const target = commandTargetOf({ environment }, flagsOf(flags));
  expect(stdout + stderr + restoreCommandLine({ target }, 2)).not.toContain("secret");
});

test.each(SECRETS)(
  "%s with %j is not sent to a mirror's destination",
  async (flags, environment) => {
    for (const [own, token] of [
      ["--dest-insecure-transport", undefined],
      ["--dest-user=bob:other", "other"],
    ]) {
      const tokens = [];
      using destination = await startScriptedMember(echoing(tokens, errUnscripted));
      const line = `make-mirror ${destination.endpoint} ${flags} ${own}`;
      const { requests } = await runScripted(line, echoing([], errUnscripted), { environment });
      expect(tokens).toEqual([token]);
      expect(requests.map(({ password }) => password)).not.toContain("other");
    }
  },
);

const authority = await makeAuthority();
const CA = `--cacert=${files.write("ca.crt", authority.cert)}`;
const OTHER_CA = `--cacert=${files.write("other.crt", (await makeAuthority()).cert)}`;

test.each([
  ["--hex", undefined],
  [CA, { skipVerify: false, onlyWithScheme: false }],
  ["--insecure-transport=false", { skipVerify: false, onlyWithScheme: false }],
  ["--insecure-skip-tls-verify", { skipVerify: true, onlyWithScheme: true }],
])("only a flag turns on TLS, or turns off its verification (%#)", (line, expected) => {
  expect(tlsOptions(flagsOf(line))).toEqual(expected && expect.objectContaining(expected));
});

test.each([
  [CA, "", undefined, true],
  ["--insecure-transport=false", "", undefined, false],
  [OTHER_CA, "", undefined, false],
  [`${OTHER_CA} --insecure-skip-tls-verify`, "", undefined, true],
  [CA, "", "other.test", false],
  [CA, "cluster.test", "cluster.test", true],
  [CA, "cluster.test", undefined, false],
])("an HTTP page gets the token only if gRPC would (%#)", async (line, domain, host, isTrusted) => {
  const { cert, key } = await authority.issue("member", { host });
  const tokens = [];
  await using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: { cert, key },
    fetch: ({ headers }) => new Response(`${tokens.push(headers.get("authorization"))}`),
  });
  const client = { token: "secret", options: { tls: tlsOptions(flagsOf(line), domain) } };
  await memberPage({ client }, `127.0.0.1:${server.port}`, "/status");
  expect(tokens).toEqual(isTrusted ? ["secret"] : []);
});

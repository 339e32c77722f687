// Surveys over real sockets, with mutual TLS.

import { afterEach, expect, test } from "bun:test";
import { makeAuthority } from "../../../test/support/certificates.ts";
import { Listener } from "../../http/index.ts";
import { BunClock } from "../../io/bun/index.ts";
import { Background, silentLogger } from "../../io/index.ts";
import { useTestIdentities } from "../../peer/testing/test-identities.ts";
import { CertificateReload } from "../../tls/index.ts";
import { tlsFilesOf } from "../options-of-config.ts";
import { makeConfig } from "../settings/config.ts";
import { noGivenFlags } from "../settings/given-flags.ts";
import { socketFinder, surveyHandler } from "./survey-sockets.ts";

const REQUEST = {
  caller: { id: 2n ** 64n - 1n, name: "m2 ü", peerUrls: ["https://m2:2380"] },
  isApplying: true,
};
const STATE = { kind: "empty", id: 1n, name: "m1", founders: [REQUEST.caller] };

const identities = useTestIdentities();
let listener: Listener | undefined;
afterEach(() => listener?.stop(0));

function settingsOf(flags: Record<string, string>) {
  const given = noGivenFlags();
  const defaults = {
    "self-managed": "true",
    "initial-cluster": "m1=https://m1:2380",
    "initial-cluster-token": "token",
    "initial-advertise-peer-urls": "https://m1:2380",
  };
  for (const entry of Object.entries({ ...defaults, ...flags })) given.values.set(...entry);
  return makeConfig(given);
}

async function configOf(flags = {}, leafOptions = {}) {
  const { authority, directory } = identities;
  const { cert, key, serialNumber } = await authority.issue("member", leafOptions);
  return settingsOf({
    "peer-cert-file": directory.write(`${serialNumber}.pem`, cert),
    "peer-key-file": directory.write(`${serialNumber}.key`, key),
    "peer-trusted-ca-file": directory.write("ca.pem", authority.cert),
    "peer-client-cert-auth": "true",
    ...flags,
  }).config;
}

/** Returns the response to a survey, and the requests that have reached the member. */
async function query(caller, request = REQUEST, flags = {}) {
  const config = await configOf(flags);
  const clock = new BunClock();
  const seen = [];
  listener = new Listener({
    url: "https://127.0.0.1:0",
    clock,
    background: new Background(clock),
    logger: silentLogger,
    tls: new CertificateReload(tlsFilesOf(config, "peer"), clock, silentLogger),
    upgrade: surveyHandler(config, clock, (each) => (seen.push(each) > 0 ? STATE : null)),
  });
  await listener.start();
  const state = await socketFinder(caller).query(
    `https://127.0.0.1:${listener.address.port}`,
    request,
  );
  return { state, seen };
}

test("a member with a peer certificate and the token is answered", async () => {
  expect(await query(await configOf())).toEqual({ state: STATE, seen: [REQUEST] });
});

test.each([
  [
    "another token",
    { "initial-cluster-token": "other" },
    {},
    REQUEST,
    /a different --initial-cluster-token/,
  ],
  [
    "a client certificate",
    {},
    { purposes: ["clientAuth"] },
    REQUEST,
    /valid only for client authentication/,
  ],
  [
    "an invalid peer URL",
    {},
    {},
    { ...REQUEST, caller: { ...REQUEST.caller, peerUrls: ["m2"] } },
    /malformed/,
  ],
])("a caller with %s is rejected", async (_, flags, leafOptions, request, error) => {
  expect(await query(await configOf(flags, leafOptions), request)).toEqual({
    state: { kind: "unknown", error: expect.stringMatching(error) },
    seen: [],
  });
});

const [OLD, NEW] = ["old", "new"].map((word) => word.repeat(6));
test.each([
  [OLD, `${NEW} ${OLD}`, undefined, 1],
  [`${NEW} ${OLD}`, OLD, undefined, 1],
  ["", `${NEW} none`, undefined, 1],
  [`${NEW} none`, "", undefined, 1],
  ["", NEW, "it requires a join secret", 0],
  [OLD, NEW, "it has a different join secret", 0],
  [NEW, "", "it has no join secret", 1],
  [NEW, `${OLD} none`, "it has a different join secret", 1],
])("the join secrets %p meet %p", async (own, other, error, count) => {
  const caller = await configOf({ "join-secret": own });
  const { state, seen } = await query(caller, REQUEST, { "join-secret": other });
  expect([state.error, seen.length]).toEqual([error, count]);
});

test("a caller whose certificate is not trusted is told so", async () => {
  const { certFile, keyFile } = await identities.identity("stranger", await makeAuthority());
  const caller = await configOf({ "peer-cert-file": certFile, "peer-key-file": keyFile });
  expect((await query(caller)).state.error).toContain("certificate");
});

test("discovery returns URLs, SRV targets and the names that failed", async () => {
  const { config } = settingsOf({ "peer-discovery": "https://a:1,srv:good.test,srv:bad.test" });
  const resolveSrv = async (name: string) => {
    if (name === "bad.test") throw new Error("timeout");
    return [{ name: "m4.good.test.", port: 2380 }];
  };
  const { urls, errors } = await socketFinder(config, { resolveSrv }).discover();
  expect(urls).toEqual(["https://a:1", "https://m4.good.test:2380"]);
  expect([...errors.keys()]).toEqual(["srv:bad.test"]);
});

test.each([
  [{ "initial-cluster": "" }, "list the founding members"],
  [{ "initial-cluster-token": "etcd-cluster" }, "unique to this cluster"],
  [{ "force-new-cluster": "true" }, "recover-quorum"],
  [{ "wal-dir": "/wal" }, "does not support --wal-dir"],
  [{ archive: "file:///archive", "archive-sync": "true" }, "for a single-member cluster"],
  [{ "wake-after-crash": "true" }, "requires --archive"],
  [{ "peer-discovery": "example.test" }, "neither a peer URL nor srv:"],
  [{ "self-managed": "false", "peer-discovery": "srv:a" }, "requires --self-managed"],
  [{ "self-managed": "false", "forbid-bootstrap": "true" }, "requires --self-managed"],
  [{ "self-managed": "false", "wake-after-crash": "true" }, "requires --self-managed"],
])("the settings %j are rejected", (flags, message) => {
  expect(settingsOf(flags).message).toContain(message);
});

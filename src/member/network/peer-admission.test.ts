// Every check of a peer applies to every channel, also to call-backs. The sockets and the certificates are real.
import { expect, test } from "bun:test";
import { makeAuthority } from "../../../test/support/certificates.ts";
import { WAIT_MS } from "../../../test/support/limits.ts";
import { BunClock } from "../../io/bun/index.ts";
import { ChannelRace } from "../../peer/connection/channel-race.ts";
import { ChannelFailure } from "../../peer/connection/open-channel.ts";
import { useTestIdentities } from "../../peer/testing/test-identities.ts";
import { TestMember } from "../../peer/testing/test-members.ts";
import { CHANNEL_KINDS } from "../../peer/wire/hello.ts";
import { surveyHandler } from "../self-managed/survey-sockets.ts";
import { makeConfig } from "../settings/config.ts";
import { noGivenFlags } from "../settings/given-flags.ts";

const SECRET = "a-secret-for-this-test";
const identities = useTestIdentities();

/** Starts a member that requires mutual TLS and the join secret. */
async function start(id, tls, secret) {
  const limits = { dialTimeoutMs: WAIT_MS, dialIntervalMs: WAIT_MS };
  const member = await TestMember.start({ id, tls, limits });
  const { transport } = member;
  const config = { ...makeConfig(noGivenFlags()).config, "join-secret": secret };
  const next = { accept: transport.accept.bind(transport) };
  transport.accept = surveyHandler(config, new BunClock(), null, next).accept;
  transport.options.joinSecrets = { secrets: [secret], isOptional: false };
  // Every call-back counts as requested, so that only the checks can reject it.
  transport.callBacksOf = () => ({ claim: () => [({ socket }) => socket.end(), member.url] });
  transport.setPeers([{ id: 3n - id, peerUrls: [] }]);
  return Object.assign(member, { [Symbol.asyncDispose]: () => member.stop() });
}

/** Returns how many of the channels open, ordinary and reversed. */
async function countOpened(from, to) {
  let count = 0;
  for (const channel of CHANNEL_KINDS) {
    for (const isReversed of [false, true]) {
      const target = { member: to.id, channel, urls: [to.url], firstUrlIndex: 0, isReversed };
      const outcome = await new Promise((done) => new ChannelRace(from.transport, target, done));
      if (outcome instanceof ChannelFailure) continue;
      outcome.socket.destroy();
      count++;
    }
  }
  return count;
}

test.each([
  ["is in order", { expected: 8 }],
  ["has a certificate of another CA", { isForeign: true }],
  ["has a client's certificate", { leaf: { purposes: ["clientAuth"] } }],
  ["has a certificate for another address", { leaf: { addresses: ["198.51.100.7"] } }],
  ["has a common name that is not allowed", { rules: { allowedCommonNames: ["m1"] } }],
  ["has a host name that is not allowed", { rules: { allowedHostnames: ["example.org"] } }],
  ["has a revoked certificate", { isRevoked: true }],
  ["has another join secret", { secret: `not-${SECRET}` }],
  ["was removed", { isRemoved: true }],
])("the channels of a peer that %s", async (_, given) => {
  const { authority, directory, identity } = identities;
  const { isForeign, leaf, rules, isRevoked, isRemoved, secret = SECRET, expected = 0 } = given;
  const signer = isForeign ? await makeAuthority("another") : authority;
  const { cert, key, serialNumber } = await signer.issue("m2", leaf);
  const own = await identity("m1");
  const crlFile = directory.write("crl", await authority.revoke([isRevoked ? serialNumber : "01"]));
  const [certFile, keyFile] = [directory.write("cert", cert), directory.write("key", key)];
  await using member = await start(
    1n,
    { ...own, ...rules, crlFile, checkClientAddress: true },
    SECRET,
  );
  await using peer = await start(2n, { ...own, certFile, keyFile }, secret);
  if (isRemoved) member.transport.setRemoved([peer.id]);
  expect(await countOpened(peer, member)).toBe(expected);
  // A member receives on the call-backs that it dials. It checks for a removal afterwards (call-backs.test.ts).
  if (!isRemoved) expect(await countOpened(member, peer)).toBe(expected);
});

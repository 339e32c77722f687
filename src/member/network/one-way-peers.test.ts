import { expect, test } from "bun:test";
import { silentLogger } from "../../io/index.ts";
import { SimNetwork, SimPeer } from "../../peer/testing/sim-peers.ts";
import { linksOf } from "../overview/own-answer.ts";
import { makeConfig } from "../settings/config.ts";
import { noGivenFlags } from "../settings/given-flags.ts";
import { peerTransport } from "./cairn-peers.ts";
import { peerProblemOf } from "./peer-problems.ts";

const membership = { member: () => undefined };

/** Returns the transport of a member whose peer refuses dials, and connects from `source`. */
async function besideClosedPort(source) {
  const network = Object.assign(new SimNetwork(), { sourceOf: () => source });
  const [a, b] = [new SimPeer(network, 1n), new SimPeer(network, 2n)];
  network.fate = (url) => (url === b.url ? "refused" : "open");
  a.knows(b.knows(a));
  await network.pass(3000);
  return a.transport;
}

test("a member reports a reversed link with the error of its own dial", async () => {
  const links = linksOf(await besideClosedPort("member-2"), membership, { reasonOf: () => null });
  const probeProblem = { error: expect.stringContaining("refused") };
  expect(links).toMatchObject([{ isConnected: true, isReversed: true, probeProblem }]);
});

test("a member reports why it does not ask a peer to call back", async () => {
  const [peer] = (await besideClosedPort("192.0.2.1")).statistics();
  expect(peerProblemOf(membership, peer, peer.dialError).error).toContain(
    "refused (it connects from 192.0.2.1",
  );
});

test.each([
  ["at its address", "192.0.2.2:2380", "192.0.2.2", true],
  ["on several URLs", "127.0.0.1:2380,192.0.2.2:2380", "192.0.2.2", true],
  ["in a pod", "0.0.0.0:2380", "192.0.2.2", true],
  ["without a host", ":2380", "::ffff:192.0.2.2", true],
  ["on all IPv6 addresses", "[::]:2380", "2001:db8::2", true],
  ["at its IPv6 address", "[2001:DB8:0::2]:2380", "192.0.2.2", true],
  ["behind NAT", "10.0.0.2:2380", "10.0.0.2", false],
  ["behind a published port", "0.0.0.0:2380", "10.0.0.2", false],
  ["on another port", "0.0.0.0:2390", "192.0.2.2", false],
  ["on its port at another address", "127.0.0.1:2380,192.0.2.2:2390", "192.0.2.2", false],
  ["only on loopback", "127.0.0.1:2380", "192.0.2.2", false],
  ["nowhere", "", "192.0.2.2", false],
])("the call-back of a process that listens %s", async (_, own, localAddress, isAsked) => {
  const { config } = makeConfig(noGivenFlags());
  const urls = own.split(",").flatMap((each) => (each ? `http://${each}` : []));
  const log = { named: () => silentLogger };
  const network = Object.assign(new SimNetwork(), {
    localAddress,
    sourceOf: () => "192.0.2.2",
    resolve: (_host, done) => done(["192.0.2.2", "2001:db8::2"]),
  });
  const [a, b] = [new SimPeer(network, 1n), new SimPeer(network, 2n)];
  b.transport.listens = peerTransport(
    { ...config, "listen-peer-urls": urls },
    undefined,
    log,
  ).listens;
  network.fate = (url) => (url === b.url ? "refused" : "open");
  a.knows(b.knows(a));
  await network.pass(3000);
  const [{ isActive, callBackRefusal }] = a.transport.statistics();
  expect([isActive, /does not itself listen/.test(callBackRefusal)]).toEqual([isAsked, !isAsked]);
});

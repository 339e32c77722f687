/** When the transport reports a member as down, on a simulated clock and network. */
import { expect, test } from "bun:test";
import { SimNetwork, SimPeer } from "../testing/sim-peers.ts";
import { TEST_LEASE } from "../testing/test-members.ts";
import { downGraceMs } from "./outage.ts";

const GRACE_MS = downGraceMs(TEST_LEASE.electionTimeoutMs);

async function threeMembers() {
  const network = new SimNetwork();
  const peers = [1n, 2n, 3n].map((id) => new SimPeer(network, id));
  for (const peer of peers) peer.knows(...peers);
  await network.pass(5000);
  const [a, b, c] = peers;
  const refuse = (...refusing) => {
    network.fate = (url) => (refusing.some((peer) => peer.url === url) ? "refused" : "open");
  };
  return { network, a, b, c, refuse };
}

test("a member that has exited is reported once, after the grace period", async () => {
  const { network, a, b, c, refuse } = await threeMembers();
  refuse(a);
  a.transport.stop();
  const tookMs = await network.until(() => b.downs.length > 0);
  expect(tookMs).toBeGreaterThanOrEqual(GRACE_MS);
  expect(tookMs).toBeLessThan(GRACE_MS + 10);
  await network.pass(10_000);
  expect(b.downs).toEqual([{ member: a.id, connected: [c.id] }]);
  expect(c.downs).toEqual([{ member: a.id, connected: [b.id] }]);
  // The frequent dials end after an election timeout.
  const before = network.dials.length;
  await network.pass(10_000);
  expect(network.dials.length - before).toBeLessThan(50);
});

test("a member is not down while its own connection is open, and is redialed promptly", async () => {
  const { network, a, b, c, refuse } = await threeMembers();
  refuse(a);
  network.breakConnections(a.url);
  await network.pass(TEST_LEASE.electionTimeoutMs * 0.8);
  b.connects.length = 0;
  refuse();
  expect(await network.until(() => b.connects.includes(a.id))).toBeLessThan(GRACE_MS);
  expect([a.downs, b.downs, c.downs]).toEqual([[], [], []]);
});

test("an outage that is shorter than the grace period is not reported", async () => {
  const { network, a, b, c, refuse } = await threeMembers();
  for (let round = 0; round < 20; round++) {
    refuse(a, b, c);
    network.breakConnections();
    await network.pass(GRACE_MS - 1);
    refuse();
    await network.pass(20 + 100 * round);
  }
  expect([a.downs, b.downs, c.downs]).toEqual([[], [], []]);
});

test("a member whose dials hang or are rejected with a response is not down", async () => {
  for (const fate of ["hangs", "open"] as const) {
    const { network, a, b } = await threeMembers();
    // A stopped transport responds with status 503.
    network.fate = () => fate;
    a.transport.stop();
    await network.pass(10_000);
    expect(b.downs).toEqual([]);
  }
});

test("a member is down only if all of its URLs refuse", async () => {
  const { network, a, b } = await threeMembers();
  b.transport.setPeers([{ id: a.id, peerUrls: ["http://unused:2380", a.url] }]);
  a.transport.stop();
  await network.pass(10_000);
  expect(b.downs).toEqual([]);
});

test("a member that reconnected during the outage is not listed as connected", async () => {
  const { network, a, b, c, refuse } = await threeMembers();
  refuse(a);
  a.transport.stop();
  await network.pass(10);
  network.breakConnections(c.url);
  await network.until(() => b.downs.length > 0);
  expect(b.isConnectedTo(c)).toBe(true);
  expect(b.downs).toEqual([{ member: a.id, connected: [] }]);
});

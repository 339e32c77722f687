/** How members reach each other again, on a simulated clock and network. */
import { describe, expect, test } from "bun:test";
import { type Fate, SimNetwork, SimPeer } from "../testing/sim-peers.ts";

function pair(network: SimNetwork): [SimPeer, SimPeer] {
  return [new SimPeer(network, 1n), new SimPeer(network, 2n)];
}

const areConnected = (a: SimPeer, b: SimPeer) => a.isConnectedTo(b) && b.isConnectedTo(a);

const texts = (peer: SimPeer, text: string) =>
  peer.log.lines.filter(({ message }) => message === text);

/** Dials that are neither cancelled nor refused, of those that hang. */
const underWay = (network: SimNetwork) => network.dials.filter((dial) => !dial.isCancelled).length;

test("a full send queue and a lost connection are logged in etcd's words", async () => {
  const network = new SimNetwork();
  const a = new SimPeer(network, 1n, { limits: { urgentMessagesMax: 2 } });
  const b = new SimPeer(network, 2n);
  const message = { kind: "timeout-now", from: 1n, to: 2n, term: 1 } as const;
  const dropped = () => texts(a, "dropped internal Raft message since sending buffer is full");
  a.knows(b).transport.send([message]);
  await network.until(() => areConnected(a, b));
  expect(dropped()).toEqual([]);
  a.transport.send(Array(10).fill(message));
  expect(dropped()[0]?.fields).toMatchObject({ "remote-peer-id": "2" });
  network.breakConnections();
  expect(texts(a, "lost TCP streaming connection with remote peer")).toHaveLength(1);
});

describe("a dial that hangs", () => {
  test("has another one beside it after 300 ms, and the first that opens wins", async () => {
    const network = new SimNetwork();
    const [a, b] = pair(network);
    const fates: Fate[] = ["hangs", "open"];
    network.fate = () => fates.shift()!;
    a.knows(b);
    const tookMs = await network.until(() => a.isConnectedTo(b));
    expect(tookMs).toBeGreaterThanOrEqual(300);
    expect(tookMs).toBeLessThan(310);
    expect(network.dials.slice(0, 2).map(({ isCancelled }) => isCancelled)).toEqual([true, false]);
  });

  test("delays a member by at most 1.2 s after the network is back, with few attempts", async () => {
    const network = new SimNetwork();
    const [a, b] = pair(network);
    network.fate = () => "hangs";
    a.knows(b);
    for (let passedMs = 0; passedMs < 10_000; passedMs += 100) {
      await network.pass(100);
      expect(underWay(network)).toBeLessThanOrEqual(4);
    }
    // Four attempts in three seconds: a member that is only busy must not get ever more of them.
    expect(network.dials.length).toBeLessThanOrEqual(16);
    network.fate = () => "open";
    expect(await network.until(() => a.isConnectedTo(b))).toBeLessThan(1210);
  });

  test("is left alone on a slow line: both members connect, and stay connected", async () => {
    const network = new SimNetwork();
    // The handshake takes longer than the time between two attempts.
    network.latencyMs = 250;
    const [a, b] = pair(network);
    a.knows(b);
    b.knows(a);
    expect(await network.until(() => areConnected(a, b))).toBeLessThan(1500);
    await network.pass(10_000);
    expect(areConnected(a, b)).toBe(true);
    expect(texts(a, "peer became inactive (message send to peer failed)")).toEqual([]);
    expect(texts(b, "peer became inactive (message send to peer failed)")).toEqual([]);
  });

  test("is given as long as etcd allows for connecting and for the response", async () => {
    const network = new SimNetwork();
    // The connection takes 3.4 s, and so does the response to the upgrade request.
    network.latencyMs = 1700;
    const [a, b] = pair(network);
    a.knows(b);
    expect(a.transport.isDialing(b.id)).toBe(true);
    expect(await network.until(() => a.isConnectedTo(b))).toBe(6800);
    expect(a.transport.isDialing(b.id)).toBe(false);
  });

  test("does not delay the answer to a member that dials", async () => {
    const network = new SimNetwork();
    const [a, b] = pair(network);
    network.fate = (url) => (url === b.url ? "hangs" : "open");
    a.knows(b);
    // The next attempt by itself would start at 2100 ms.
    await network.pass(1000);
    network.fate = () => "open";
    b.knows(a);
    expect(await network.until(() => areConnected(a, b))).toBeLessThan(210);
  });
});

describe("a connection that breaks", () => {
  async function connected(): Promise<{ network: SimNetwork; a: SimPeer; b: SimPeer }> {
    const network = new SimNetwork();
    const [a, b] = pair(network);
    a.knows(b);
    b.knows(a);
    await network.until(() => areConnected(a, b));
    await network.pass(5000);
    return { network, a, b };
  }

  test("is dialed again at once when it had lasted", async () => {
    const { network, a, b } = await connected();
    const before = network.dials.length;
    network.breakConnections();
    await network.until(() => !a.isConnectedTo(b));
    expect(await network.until(() => areConnected(a, b))).toBeLessThan(10);
    // Each member dials its main connection and the one for urgent messages.
    expect(network.dials.length - before).toBe(4);
  });

  test("is not dialed without a pause when it keeps breaking", async () => {
    const { network } = await connected();
    const before = network.dials.length;
    for (let passedMs = 0; passedMs < 10_000; passedMs += 10) {
      network.breakConnections();
      await network.pass(10);
    }
    // Two members with a pause of 50 to 100 ms each; one that hears the other does not wait.
    const dials = network.dials.length - before;
    expect(dials).toBeGreaterThan(200);
    expect(dials).toBeLessThan(800);
  });
});

test("where nobody listens the pauses between dials grow to a second", async () => {
  const network = new SimNetwork();
  const [a, b] = pair(network);
  network.fate = () => "refused";
  a.knows(b);
  await network.pass(60_000);
  const times = network.dials.map(({ atMs }) => atMs);
  expect(times[1]! - times[0]!).toBeLessThan(60);
  expect(times.at(-1)! - times.at(-2)!).toBeGreaterThanOrEqual(500);
  expect(texts(a, "failed to reach peer").length).toBe(1);
});

test("a member that waits after a refusal is dialed at once when it dials", async () => {
  const network = new SimNetwork();
  const [a, b] = pair(network);
  network.fate = (url) => (url === b.url ? "refused" : "open");
  a.knows(b);
  await network.pass(30_000);
  network.fate = () => "open";
  b.knows(a);
  expect(await network.until(() => areConnected(a, b))).toBeLessThan(20);
});

test("a member of another cluster is refused, and both sides log it once", async () => {
  const network = new SimNetwork();
  const a = new SimPeer(network, 1n);
  const b = new SimPeer(network, 2n, { clusterId: 5n });
  a.knows(b);
  b.knows(a);
  await network.pass(60_000);
  expect(network.dials.length).toBeGreaterThan(50);
  expect(texts(a, "request cluster ID mismatch").length).toBe(1);
  expect(texts(b, "failed to reach peer").length).toBe(1);
  expect(a.isConnectedTo(b) || b.isConnectedTo(a)).toBe(false);
});

test("refusals of many senders are counted, not all logged", async () => {
  const network = new SimNetwork();
  const a = new SimPeer(network, 1n);
  const strangers = Array.from({ length: 50 }, (_, i) => {
    return new SimPeer(network, BigInt(i + 2), { clusterId: 5n }).knows(a);
  });
  await network.pass(50_000);
  expect(texts(a, "request cluster ID mismatch").length).toBe(30);
  await network.pass(20_000);
  const lines = texts(a, "request cluster ID mismatch");
  expect(lines.length).toBe(strangers.length);
  const unlogged = lines.map(({ fields }) => Number(fields["refusals-not-logged"] ?? 0));
  expect(Math.max(...unlogged)).toBeGreaterThan(20);
});

test("a removed member is told once", async () => {
  const network = new SimNetwork();
  const [a, b] = pair(network);
  a.knows(b);
  b.knows(a);
  await network.until(() => areConnected(a, b));
  a.knows();
  a.transport.setRemoved([b.id]);
  await network.pass(10_000);
  expect([a.removals, b.removals]).toEqual([0, 1]);
});

test("members that wait long before they give up a connection ping each other less often", async () => {
  for (const [silentChecksMax, pings] of [
    [10, 10],
    [2, 20],
  ] as const) {
    const network = new SimNetwork();
    const [a, b] = [1n, 2n].map((id) => new SimPeer(network, id, { limits: { silentChecksMax } }));
    a!.knows(b!);
    await network.until(() => a!.isConnectedTo(b!));
    await network.pass(100);
    const roundTrips = () => a!.transport.statistics()[0]!.counters.roundTripSeconds.count;
    const before = roundTrips();
    await network.pass(10_000);
    expect(roundTrips() - before).toBe(pings);
    expect(a!.transport.statistics()[0]!.counters.disconnects).toBe(0);
  }
});

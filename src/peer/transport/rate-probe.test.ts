import { expect, test } from "bun:test";
import { SimNetwork, SimPeer } from "../testing/sim-peers.ts";
import { PROBE_BYTES_MAX, probeResponse } from "./rate-probe.ts";

const NOTHING = { sendRate: 0, exchangeRate: 0 };

async function connected() {
  const network = new SimNetwork();
  const [a, b] = [new SimPeer(network, 1n), new SimPeer(network, 2n)];
  a.knows(b);
  b.knows(a);
  await network.pass(100);
  const results = [];
  const plan = { bytes: 320_000, timeoutMs: 1000, done: (rates) => results.push(rates) };
  const probe = (to = b.id) => a.transport.probeRates(to, plan);
  return { network, a, b, results, probe };
}

test.each([200, 1000])("a probe measures %d bytes per ms, and leaves no trace", async (rate) => {
  const { network, a, b, results, probe } = await connected();
  const sinceMs = a.transport.activeSinceMs(b.id);
  network.bytesPerMs = rate;
  probe();
  await network.pass(4000);
  expect(results).toHaveLength(1);
  for (const each of Object.values(results[0])) expect(each).toBeWithin(0.85 * rate, rate);
  expect(network.connections.at(-1).socket.destroyed).toBe(true);
  expect(a.transport.activeSinceMs(b.id)).toBe(sinceMs);
  expect([b.arrivals, b.transport.countersOf(a.id).receiveFailures]).toEqual([[], 0]);
});

test.each(["refused", "hangs"])("a probe fails if either member's dial %s", async (fate) => {
  for (const side of ["a", "b"]) {
    const { network, results, probe, ...members } = await connected();
    network.fate = (url) => (url === members[side].url ? fate : "open");
    network.breakConnections(members[side].url);
    probe();
    await network.pass(1100);
    expect(results).toEqual([NOTHING]);
  }
});

test("a probe ends with the next one, and reports nothing after the transport has stopped", async () => {
  const { network, a, results, probe } = await connected();
  probe(9n);
  probe();
  probe();
  expect(results).toEqual([]);
  await network.pass(1);
  a.transport.stop();
  await network.pass(4000);
  expect(results).toEqual([NOTHING, NOTHING]);
});

test.each(["-1", "many", `${PROBE_BYTES_MAX}`])("a request for %s bytes is rejected", (name) => {
  expect(probeResponse(name, true)).toEqual({ status: 400, body: new Uint8Array(0) });
});

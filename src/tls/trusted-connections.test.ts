import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { makeAuthority } from "../../test/support/certificates.ts";
import { SimClock } from "../io/testing/sim-clock.ts";
import { fakeSocket } from "./testing/fake-certificates.ts";
import { TrustedConnections } from "./trusted-connections.ts";

// The names are equal, so only signatures tell the two apart.
const [kept, removed] = [await makeAuthority(), await makeAuthority()];
const middle = await kept.delegate("middle");
const [ofKept, ofRemoved, ofMiddle] = await Promise.all(
  [kept, removed, middle].map((ca) => ca.issue("leaf")),
);

const trusting = (...all) => ({ trustedCa: Buffer.from(all.map(({ cert }) => cert).join("\n")) });

/** Returns a socket with this chain. All fields but `cert` override those of the certificate. */
function socketOf(...chain) {
  let issuerCertificate;
  for (const { cert, ...fields } of chain.toReversed()) {
    const certificate = new X509Certificate(cert);
    for (const [name, value] of Object.entries({ ...fields, issuerCertificate })) {
      Object.defineProperty(certificate, name, { value });
    }
    issuerCertificate = certificate;
  }
  return fakeSocket(issuerCertificate);
}

function open() {
  const clock = new SimClock();
  const connections = new TrustedConnections(clock);
  connections.update(trusting(kept, removed));
  const ended = [];
  function add(name, leaf, fields) {
    const socket = Object.assign(socketOf(leaf), fields);
    connections.add(socket, () => ended.push(name));
    return socket;
  }
  async function endedAfter(ms) {
    clock.advance(ms);
    await connections.check();
    return ended.splice(0);
  }
  return { clock, connections, ended, add, endedAfter };
}

test("after a CA is removed, a chain needs valid signatures up to a trusted certificate", () => {
  const { connections } = open();
  const isTrusted = (...chain) => connections.isTrusted(socketOf(...chain));
  const unsupported = () => {
    throw new Error("unsupported key");
  };
  connections.update(trusting(removed, kept));
  expect(isTrusted(ofMiddle)).toBe(true);
  connections.update(trusting(kept));
  expect([isTrusted(ofKept), isTrusted(ofMiddle, middle)]).toEqual([true, true]);
  for (const chain of [
    [],
    [ofMiddle],
    [ofRemoved, removed],
    [ofRemoved, kept],
    [ofRemoved, middle, kept],
    [ofMiddle, { cert: middle.cert, ca: false }],
    [{ cert: ofKept.cert, verify: unsupported }],
  ]) {
    expect(isTrusted(...chain)).toBe(false);
  }
  connections.update(trusting(kept, ofRemoved));
  expect([isTrusted(ofRemoved), isTrusted(ofMiddle)]).toEqual([true, false]);
});

test("an open connection is ended once, after the files have been valid for three seconds", async () => {
  const { connections, add, endedAfter } = open();
  add("kept", ofKept);
  add("removed", ofRemoved);
  add("closed", ofRemoved).emit("close");
  add("destroyed", ofRemoved, { destroyed: true });
  add("unverified", ofRemoved, { authorized: false });
  connections.update(trusting(kept));
  connections.update(null);
  expect(await endedAfter(60_000)).toEqual([]);
  connections.update(trusting(kept));
  expect(await endedAfter(2999)).toEqual([]);
  expect(await endedAfter(1)).toEqual(["removed"]);
  expect(await endedAfter(1)).toEqual([]);
  connections.update(trusting(removed));
  expect(await endedAfter(3000)).toEqual(["kept"]);
});

test("a check pauses after 16 chains", async () => {
  const { clock, connections, ended, add, endedAfter } = open();
  for (let i = 0; i < 17; i++) add(i, ofRemoved);
  connections.update(trusting(kept));
  const all = endedAfter(3000);
  expect(ended).toHaveLength(16);
  clock.advance(1);
  expect(await all).toHaveLength(17);
});

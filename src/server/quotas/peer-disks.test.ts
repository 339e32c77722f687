import { expect, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { DiskState, PeerDisks } from "./peer-disks.ts";

const GIB = 2 ** 30;
const REPORT = { state: DiskState.needsCompaction, roomBytes: -2, revision: 4, compactRevision: 1 };
const ENCODED = Buffer.from("01c00000000000000040100000000000003ff0000000000000", "hex");

function setup() {
  const clock = new SimClock();
  const [sent, handlers] = [[], {}];
  const disks = new PeerDisks({
    transport: {
      request: (to, name, body, timeoutMs, respond) =>
        sent.push({ to, name, body: Buffer.from(body), timeoutMs, respond }),
    },
    peerRequests: { register: (name, handler) => (handlers[name] = handler) },
    clock,
    wal: { writtenBytes: 77 },
    connectedPeers: () => [2n, 3n],
  });
  const receive = (body) => {
    let status = 0;
    handlers["disk-space"](2n, body, (response) => (status = response.status));
    return status;
  };
  const announce = (roomBytes) => disks.announce({ ...REPORT, roomBytes });
  return { clock, sent, disks, receive, announce };
}

test("a report has a fixed encoding, to which a later release may add", () => {
  const { sent, disks, receive } = setup();
  disks.announce(REPORT);
  expect(sent).toMatchObject(
    [2n, 3n].map((to) => ({ to, name: "disk-space", body: ENCODED, timeoutMs: 2500 })),
  );
  expect([receive(ENCODED.subarray(1)), disks.hasReports]).toEqual([400, false]);
  for (const body of [ENCODED, Uint8Array.of(9, ...ENCODED, 9).subarray(1)]) {
    expect([receive(body), disks.hasReports]).toEqual([200, true]);
    expect(disks.reportOf(2n)).toEqual({ ...REPORT, receivedMs: 1000, writtenBytes: 77 });
    disks.forget(2n);
  }
});

test("a report is dropped after ten seconds", () => {
  const { clock, disks, receive, announce } = setup();
  receive(ENCODED);
  const kept = [10_000, 1].map((ms) => {
    clock.advance(ms);
    announce(GIB);
    return disks.hasReports;
  });
  expect(kept).toEqual([true, false]);
});

test("a member with a gibibyte of room only reports that its shortage has ended", () => {
  const { sent, announce } = setup();
  const counts = [GIB, GIB - 1, GIB - 1, GIB, GIB].map((roomBytes) => {
    announce(roomBytes);
    return sent.splice(0).map(({ respond }) => respond({})).length;
  });
  expect(counts).toEqual([0, 2, 2, 2, 0]);
});

test("a slow peer gets only the latest report, and a silent one waits for the next", () => {
  const { sent, announce } = setup();
  for (const roomBytes of [1, 2, 3]) announce(roomBytes);
  sent[0].respond({});
  sent[1].respond(null);
  announce(4);
  expect(sent.map(({ to, body }) => `${to}: ${body.readDoubleBE(1)}`)).toEqual([
    "2: 1",
    "3: 1",
    "2: 3",
    "3: 4",
  ]);
});

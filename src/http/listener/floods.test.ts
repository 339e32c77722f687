// A connection that floods a listener is read a little in each turn of the event loop, so that other connections are
// served meanwhile. The tests count frames per turn on a clock that advances whenever it is read.

import { expect, spyOn, test } from "bun:test";
import * as net from "node:net";
import { startFixture } from "../../../test/support/grpc-fixture.ts";
import { readFlood, referenceFlood, settingsFlood } from "../../../test/support/http2-floods.ts";
import { SteppedClock } from "../../io/testing/stepped-clock.ts";
import { Http2Connection } from "../http2/index.ts";
import { EndedConnections } from "./ended-connections.ts";

class BusyClock extends SteppedClock {
  override monotonicMs() {
    this.stand(0.01);
    return super.monotonicMs();
  }
}

/** Sends the flood, and resolves when the listener has read all of it or has closed the connection. */
function flood(port, bytes) {
  // The response to this ping is sent when everything before it has been read.
  const ping = Buffer.from("0000080600000000006c6173742070696e", "hex");
  return new Promise((resolve) => {
    const socket = net.connect(port, "127.0.0.1", () => socket.write(Buffer.concat([bytes, ping])));
    let tail = Buffer.alloc(0);
    socket.on("data", (chunk) => {
      tail = Buffer.concat([tail.subarray(-7), chunk]);
      if (tail.includes("last pin")) socket.destroy();
    });
    socket.on("error", () => {});
    socket.on("close", resolve);
  });
}

/** Returns how many times the connection read up to eight frames, for each turn in which it read. */
async function countReads(bytes) {
  const clock = new BusyClock();
  const ended = new EndedConnections();
  const { port, listener } = await startFixture({}, { clock, ended });
  const receive = spyOn(Http2Connection.prototype, "receive");
  try {
    let isOver = false;
    void flood(port, bytes).then(() => {
      isOver = true;
    });
    const turns = [];
    while (!isOver) {
      await new Promise(setImmediate);
      if (receive.mock.calls.length > 0) turns.push(receive.mock.calls.length);
      receive.mockClear();
    }
    const total = turns.reduce((sum, reads) => sum + reads);
    return { total, longestTurn: Math.max(...turns), abuses: ended.counts.with("abuse").value };
  } finally {
    receive.mockRestore();
    await clock.advanceDuring(listener.stop(0));
  }
}

test.each([
  ["calls that stay open, and SETTINGS", () => settingsFlood(20_000, 10)],
  ["reads that do not wait for responses", () => readFlood(10_000)],
])("a flood of %s is read over many turns", async (_name, bytes) => {
  const { total, longestTurn } = await countReads(bytes());
  expect(total).toBeGreaterThanOrEqual(20_000 / 8);
  // A turn may read for 1.5 ms when the bytes arrive and for 1.5 ms more at its end.
  expect(longestTurn).toBeLessThan(400);
});

test("a flood of references to a long header field ends its connection early", async () => {
  const { total, abuses } = await countReads(referenceFlood(20_000, 15));
  expect(abuses).toBe(1);
  expect(total).toBeLessThan(400);
});

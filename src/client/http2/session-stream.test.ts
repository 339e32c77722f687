import { expect, test } from "bun:test";
import { SessionStream } from "./session-stream.ts";

test("a receive window grows at once, and shrinks as its data arrives", () => {
  let [wantedBytes, openBytes] = [1000, 100];
  const host = {
    firstWindowBytes: openBytes,
    windowBytes: () => wantedBytes,
    credit: (_stream, bytes) => (openBytes += bytes),
  };
  const stream = new SessionStream(host, { onData() {} }, [], [], false);
  const receive = (bytes) => {
    openBytes -= bytes;
    stream.receive(new Uint8Array(bytes));
    return openBytes;
  };
  expect([receive(50), receive(10)]).toEqual([50, 1000]);
  wantedBytes = 100;
  expect([receive(600), receive(400), receive(100)]).toEqual([400, 100, 100]);
});

import { expect, test } from "bun:test";
import { Readable } from "node:stream";
import { requestOf } from "./http1-request.ts";

test("a body is not received while its queue is full", async () => {
  const incoming = Object.assign(new Readable(), { method: "PUT", url: "/", rawHeaders: [] });
  incoming._read = () => {};
  const { body } = requestOf(incoming, { isTls: false }, { mayStart: () => true });
  incoming.emit("data", Buffer.alloc(40_000));
  expect(incoming.isPaused()).toBe(false);
  incoming.emit("data", Buffer.alloc(40_000));
  expect(incoming.isPaused()).toBe(true);
  await body.read();
  expect(incoming.isPaused()).toBe(false);
});

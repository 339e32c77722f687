// These tests use real sockets, because the module relies on how the runtime's sockets work.
import { afterEach, expect } from "bun:test";
import { once } from "node:events";
import net from "node:net";
import tls from "node:tls";
import { makeAuthority } from "../../test/support/certificates.ts";
import { long } from "../../test/support/marks.ts";
import { readDirectly, writeDirectly } from "./direct-socket.ts";

const { describe, test } = long;

const sockets = [];
afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});

async function connectedPair(isTls) {
  const server = isTls
    ? tls.createServer(await (await makeAuthority()).issue("server"))
    : net.createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = { host: "127.0.0.1", port: server.address().port };
  const writer = isTls
    ? tls.connect({ ...address, rejectUnauthorized: false })
    : net.connect(address);
  const [[reader]] = await Promise.all([
    once(server, isTls ? "secureConnection" : "connection"),
    once(writer, isTls ? "secureConnect" : "connect"),
  ]);
  server.close();
  sockets.push(reader, writer);
  return { reader, writer };
}

describe.each([
  ["plain", false],
  ["TLS", true],
])("a %s socket", (_name, isTls) => {
  test("bypasses the stream while nothing is buffered", async () => {
    const { reader, writer } = await connectedPair(isTls);
    const bypassed = () => {
      throw new Error("the stream was used");
    };
    writer._write = bypassed;
    reader.push = (chunk) => (chunk === null ? false : bypassed());
    const received = new Promise((resolve) => readDirectly(reader, resolve));
    expect(writeDirectly(writer, Buffer.from("hello"))).toBe(true);
    expect(String(await received)).toBe("hello");
  });

  test("keeps the order of bytes through backpressure, pauses and reused buffers", async () => {
    const { reader, writer } = await connectedPair(isTls);
    const sent = Buffer.from(Uint32Array.from({ length: 8 << 20 }, (_, index) => index).buffer);
    const chunks = [];
    let chunksWhilePaused = 0;
    readDirectly(reader, (chunk) => {
      if (reader.isPaused()) chunksWhilePaused++;
      if (chunks.push(chunk) % 3 !== 0) return;
      reader.pause();
      setImmediate(() => reader.resume());
    });
    const ended = once(reader, "end");
    let waits = 0;
    let buffer = Buffer.alloc(1 << 20);
    for (let at = 0, count = 0; at < sent.length; count++) {
      const size = [7, 900_001, 300, 16_385, 70_000][count % 5];
      const length = sent.copy(buffer, 0, at, at + size);
      at += length;
      const isAccepted = writeDirectly(writer, buffer, undefined, length);
      if (writer.writableLength > 0) buffer = Buffer.alloc(1 << 20);
      if (isAccepted) continue;
      waits++;
      await once(writer, "drain");
    }
    writer.end();
    await ended;
    expect(waits).toBeGreaterThan(0);
    expect(chunksWhilePaused).toBe(0);
    expect(Buffer.concat(chunks).equals(sent)).toBe(true);
  });

  test("reports a write after the end as an error", async () => {
    const { writer } = await connectedPair(isTls);
    writer.end();
    const failed = once(writer, "error");
    writeDirectly(writer, Buffer.from("late"));
    expect((await failed)[0].code).toBe("ERR_STREAM_WRITE_AFTER_END");
  });
});

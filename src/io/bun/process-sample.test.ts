import { expect, test } from "bun:test";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { needs } from "../../../test/support/marks.ts";
import { processSample } from "./process-sample.ts";

const BYTES = 60_000;

async function sendOverLoopback(): Promise<void> {
  const server = createServer((socket) => socket.end(Buffer.alloc(BYTES)));
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  client.resume();
  await once(client, "close");
  server.close();
}

needs("linux").test("processSample reads what Linux tells", async () => {
  const before = processSample();
  await sendOverLoopback();
  const after = processSample();
  expect(after.networkSentBytes! - before.networkSentBytes!).toBeGreaterThan(BYTES);
  expect(after.networkReceivedBytes! - before.networkReceivedBytes!).toBeGreaterThan(BYTES);
  expect(after.virtualBytesMax!).toBeGreaterThanOrEqual(after.virtualBytes!);
  expect(after.openFilesMax!).toBeGreaterThan(after.openFiles!);
  expect(Math.abs(after.threads! - readdirSync("/proc/self/task").length)).toBeLessThan(5);
});

test("the start of the process is known on every system, and does not change", () => {
  const { startSeconds } = processSample();
  expect(processSample().startSeconds).toBe(startSeconds);
  expect(Math.abs(startSeconds - (Date.now() / 1000 - process.uptime()))).toBeLessThan(5);
});

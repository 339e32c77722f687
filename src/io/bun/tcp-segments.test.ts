import { expect } from "bun:test";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { needs } from "../../../test/support/marks.ts";
import { countTcpSegments } from "./tcp-segments.ts";

needs("a Linux kernel").test("counts the segments of an open connection", async () => {
  await using server = createServer((socket) => socket.pipe(socket)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const socket = connect(server.address().port, "127.0.0.1");
  for (let count = 0; count < 3; count++) {
    socket.write("ping");
    await once(socket, "data");
  }
  const { sent, retransmitted } = countTcpSegments(socket);
  await once(socket.end(), "close");
  expect(sent - retransmitted).toBe(3);
  expect(countTcpSegments(socket)).toBeNull();
});

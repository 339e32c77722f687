// Tests answers below gRPC that a server of a library does not give at will.
import { expect, test } from "bun:test";
import { type AddressInfo, createServer, type Socket } from "node:net";
import {
  CLIENT_PREFACE,
  ErrorCode,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  HpackEncoder,
  putFrameHeader,
  putGoAway,
  putNumberFrame,
  uint31At,
  writeHeaders,
} from "../../api/http2/index.ts";
import { ProtoWriter } from "../../api/index.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { SystemClock, type Timer } from "../../io/index.ts";
import { SteppedClock } from "../../io/testing/stepped-clock.ts";
import { Client } from "../index.ts";

/** Timers of this clock fire a thousand times too early. */
class HastyClock extends SystemClock {
  override setTimer(delayMs: number, fire: () => void): Timer {
    return super.setTimer(delayMs / 1000, fire);
  }
}

type Answer = (out: ProtoWriter, streamId: number) => void;

/** Serves one answer for each call, in the order of their arrival, on any connection. */
function serve(answers: Answer[]) {
  const settings = Buffer.alloc(FRAME_HEADER_BYTES);
  putFrameHeader(settings, 0, 0, FrameType.Settings, 0, 0);
  const server = createServer((socket: Socket) => {
    let received = Buffer.alloc(0);
    let at = CLIENT_PREFACE.length;
    socket.write(settings);
    socket.on("error", () => {});
    socket.on("data", (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      while (received.length >= at + FRAME_HEADER_BYTES) {
        const isHead = received[at + 3] === FrameType.Headers;
        const out = new ProtoWriter();
        if (isHead) answers.shift()!(out, uint31At(received, at + 5));
        socket.write(out.finish());
        at += FRAME_HEADER_BYTES + received.readUIntBE(at, 3);
      }
    });
  });
  return new Promise<{ endpoint: string; stop: () => void }>((resolve) =>
    server.listen(0, "127.0.0.1", () => {
      const { port } = server.address() as AddressInfo;
      resolve({ endpoint: `127.0.0.1:${port}`, stop: () => server.close() });
    }),
  );
}

const succeed: Answer = (out, id) => {
  const encoder = new HpackEncoder();
  const head = [":status", "200", "content-type", "application/grpc"];
  writeHeaders(out, encoder, id, head, false, 100);
  out.reserve(FRAME_HEADER_BYTES + 5);
  putFrameHeader(out.bytes, out.position, 5, FrameType.Data, 0, id);
  out.position += FRAME_HEADER_BYTES;
  out.raw(new Uint8Array(5));
  writeHeaders(out, encoder, id, ["grpc-status", "0"], true, 5);
};
const refuse: Answer = (out, id) =>
  putNumberFrame(out, FrameType.ResetStream, id, ErrorCode.RefusedStream);
const leave: Answer = (out, id) => putGoAway(out, id - 1, ErrorCode.NoError, "");
const reset: Answer = (out, id) =>
  putNumberFrame(out, FrameType.ResetStream, id, ErrorCode.InternalError);
const babble: Answer = (out) => out.raw(Buffer.from("HTTP/1.1 400 Bad Request\r\n\r\n"));
const push: Answer = (out, id) => {
  out.reserve(FRAME_HEADER_BYTES);
  putFrameHeader(out.bytes, out.position, 0, FrameType.PushPromise, Flag.EndHeaders, id);
  out.position += FRAME_HEADER_BYTES;
};

async function put(answers: Answer[]): Promise<string> {
  const { endpoint, stop } = await serve(answers);
  const client = new Client({ clock: new SystemClock(), endpoints: [endpoint] });
  const outcome = await client.kv.put({ key: EMPTY_BYTES }).then(
    () => "done",
    (error: Error) => error.message,
  );
  client.close();
  stop();
  return `${outcome}, ${answers.length} left`;
}

test("a write is sent again exactly if the server has certainly done nothing with it", async () => {
  expect(await put([refuse, refuse, succeed])).toBe("done, 0 left");
  expect(await put([leave, succeed])).toBe("done, 0 left");
  expect(await put([reset, succeed])).toBe("error reading from server: EOF, 1 left");
});

test("a call that goes on after GOAWAY ends when the server falls silent", async () => {
  const goOn: Answer = (out, id) => putGoAway(out, id, ErrorCode.NoError, "");
  const { endpoint, stop } = await serve([goOn]);
  const clock = new HastyClock();
  const client = new Client({ clock, endpoints: [endpoint], dialTimeoutMs: 0 });
  const put = client.kv.put({ key: EMPTY_BYTES }, { timeoutMs: 3_600_000 });
  await expect(put).rejects.toThrow("keepalive ping failed to receive ACK within timeout");
  client.close();
  stop();
});

test("after one call without an answer, others go to a server that does not hang", async () => {
  const clock = new SteppedClock();
  // Time passes only for a call that has reached the server that hangs.
  const hang: Answer = () => clock.advance(200);
  const servers = [await serve(Array(20).fill(hang)), await serve(Array(1000).fill(succeed))];
  const endpoints = servers.map(({ endpoint }) => endpoint);
  const client = new Client({ clock, endpoints });
  const isAnswered = () =>
    client.kv.put({ key: EMPTY_BYTES }, { timeoutMs: 200 }).then(
      () => true,
      () => false,
    );
  while (await isAnswered());
  const next: boolean[] = [];
  for (let i = 0; i < 6; i++) next.push(await isAnswered());
  expect(next).toEqual(Array(6).fill(true));
  client.close();
  for (const { stop } of servers) stop();
});

test("a server that breaks the protocol loses the connection", async () => {
  const text = "error reading from server: http2: invalid frame, 1 left";
  expect([await put([babble, succeed]), await put([push, succeed])]).toEqual([text, text]);
});

import { expect, spyOn, test } from "bun:test";
import { frame, POST, TestPeer, told, uint32 } from "../../../test/support/http2-peer.ts";
import { until } from "../../../test/support/until.ts";
import { silentLogger } from "../../io/index.ts";
import { sizedResponse } from "../fetch/sized-response.ts";
import { ByteBudget } from "../http2/index.ts";
import { FetchStream } from "./fetch-stream.ts";

test("a body in frames of one byte comes as one piece for each read", async () => {
  const pieces: string[] = [];
  let isOver = false;
  const handler = async (request: Request): Promise<Response> => {
    for await (const piece of request.body!) pieces.push(Buffer.from(piece).toString());
    isOver = true;
    return new Response(null);
  };
  const peer = new TestPeer();
  const requests = new ByteBudget().open();
  const nobody = { peerAddress: "", peerName: "", isVerified: false, isTls: false } as const;
  const info = { ...nobody, httpVersion: "2", requests } as const;
  peer.onNewRequest = ({ stream, head }) => {
    const served = new FetchStream(stream, silentLogger);
    stream.consumer = served;
    void served.serve(head, handler, info);
  };
  peer.open(1, POST);
  const crumbs = (text: string, end = false) =>
    Array.from(text, (byte, i) =>
      frame(0, end && i === text.length - 1 ? 1 : 0, 1, Buffer.from(byte)),
    );
  peer.send(...crumbs("a".repeat(1000)));
  peer.send(...crumbs("b".repeat(1000), true));
  await until(() => isOver);
  expect(pieces).toEqual(["a".repeat(1000), "b".repeat(1000)]);
});

test("a HEAD gets no body, and a stream that was reset adds nothing to the peer's table", async () => {
  const peer = new TestPeer();
  const info = { peerAddress: "", isTls: false, requests: new ByteBudget().open() };
  const handler = () => sizedResponse("small", 200, { vary: "Accept" });
  const served = [];
  peer.onNewRequest = ({ stream, head }) => {
    stream.consumer = new FetchStream(stream, silentLogger);
    served.push(stream.consumer.serve(head, handler, info));
  };
  peer.take();
  peer.open(1, POST.with(1, "GET"), true);
  peer.send(frame(3, 0, 1, uint32(8)));
  peer.open(3, POST.with(1, "HEAD"), true);
  await Promise.all(served);
  const frames = peer.take();
  expect(told(frames)).toEqual(["HEADERS 3 end"]);
  expect(peer.headers(frames[0])).toEqual([
    ":status",
    "200",
    "content-length",
    "5",
    "vary",
    "Accept",
  ]);
});

test("a handler gets the authority as the host, and values without the spaces around them", async () => {
  const peer = new TestPeer();
  const info = { peerAddress: "", isTls: false, requests: new ByteBudget().open() };
  const seen = [];
  const handler = ({ headers }) => {
    seen.push([headers.get("host"), headers.get("if-match")]);
    return sizedResponse("", 200, {});
  };
  peer.onNewRequest = ({ stream, head }) => {
    stream.consumer = new FetchStream(stream, silentLogger);
    void stream.consumer.serve(head, handler, info);
  };
  const fields = [":method", "GET", ":scheme", "http", ":path", "/", ":authority", "member"];
  for (const id of [1, 3, 5]) peer.open(id, [...fields, "if-match", " \t* "], true);
  await until(() => seen.length === 3);
  expect(seen).toEqual(Array(3).fill(["member", "*"]));
});

/** Opens a POST whose handler does nothing, and returns its request. */
function openUpload(peer) {
  const info = { peerAddress: "", isTls: false, requests: new ByteBudget().open() };
  let request;
  const handler = (given) => {
    request = given;
    return new Promise(() => {});
  };
  peer.onNewRequest = ({ stream, head }) => {
    stream.consumer = new FetchStream(stream, silentLogger);
    void stream.consumer.serve(head, handler, info);
  };
  peer.open(1, POST);
  return request;
}

test("a reset aborts the signal of a running handler, and fails its incomplete body", async () => {
  const peer = new TestPeer();
  const { signal, body } = openUpload(peer);
  peer.send(frame(0, 0, 1, Buffer.from("part")));
  peer.send(frame(3, 0, 1, uint32(8)));
  expect(signal.aborted).toBe(true);
  await expect(body.getReader().read()).rejects.toThrow("the request has ended");
});

test("a body that is not read gets no more credit until it is read", async () => {
  const peer = new TestPeer();
  const reader = openUpload(peer).body.getReader();
  using credit = spyOn(peer.connection, "creditStream");
  const credited = () => credit.mock.calls.reduce((sum, [, bytes]) => sum + bytes, 0);
  for (let i = 0; i < 6; i++) peer.send(frame(0, 0, 1, Buffer.alloc(16_000)));
  expect(credited()).toBe(4 * 16_000);
  for (let i = 0; i < 2; i++) await reader.read();
  expect(credited()).toBe(6 * 16_000);
});

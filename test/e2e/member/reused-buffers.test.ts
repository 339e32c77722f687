// Long RangeStreams reuse their memory. Messages that wait must keep their bytes, whatever others read meanwhile.
import { afterAll, expect } from "bun:test";
import { once } from "node:events";
import * as http2 from "node:http2";
import {
  decodeKeyValue,
  decodeRangeRequest,
  decodeRangeStreamResponse,
  encoded,
  encodedPieces,
  encodeRangeRequest,
} from "../../../src/api/index.ts";
import { runSteps } from "../../../src/base/budget.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { CHUNK_BYTES } from "../../../src/base/chunk-loan.ts";
import { openTestDatabase } from "../../../src/database/testing/open-test-database.ts";
import { startRangeStream } from "../../../src/server/kv/range-stream.ts";
import { openTestStore, putKey } from "../../../src/server/testing/stand-ins.ts";
import { CertificateDirectory, makeAuthority } from "../../support/certificates.ts";
import { envelope, rawCall, startFixture } from "../../support/grpc-fixture.ts";
import { long } from "../../support/marks.ts";

const { test } = long;

const KEYS = 1200;
/** Records that share a leaf, fill one, or exceed the memory that is reused. */
const SIZES = [10_000, 10_000, 0, 300, 2100, 2100, 32_650, 70_000, 32_770, 3000];
const ALL = encoded(encodeRangeRequest, { key: utf8("k"), range_end: utf8("l") });
const keyOf = (i) => `k${String(i).padStart(4, "0")}`;
const valueAt = (i) => keyOf(i).repeat((i === 700 ? 200_000 : SIZES[i % SIZES.length]) / 5);

const database = openTestDatabase();
const store = openTestStore(database);
const parts = {
  store,
  background: { run: runSteps },
  headers: { header: (revision) => ({ revision }) },
  requestBytesMax: 256 * 1024,
};
const directory = new CertificateDirectory();

long.beforeAll(() => {
  for (let i = 0; i < KEYS; i++) {
    putKey(store, keyOf(i), valueAt(i));
    // The last records are served from the open batch.
    if (i === KEYS - 30) database.commitNow();
  }
});
afterAll(() => directory.remove());

function expectEverything(messages) {
  const kvs = messages.flatMap((bytes) => decodeRangeStreamResponse(bytes).range_response.kvs);
  expect(kvs.length).toBe(KEYS);
  expect(kvs.findIndex(({ value }, i) => !Buffer.from(valueAt(i)).equals(value))).toBe(-1);
}

function streamTo(onMessage) {
  const send = (message) => {
    onMessage(message);
    return true;
  };
  startRangeStream(parts, decodeRangeRequest(ALL), { send, end: () => {} });
}

/** Overwrites the memory that has been released so far. */
function reuseMemory() {
  const messages = [];
  streamTo((message) => messages.push(message));
  for (const message of messages) message.release?.();
}

test.each([
  ["http", 65_535],
  ["http", 1 << 30],
  ["https", 1 << 30],
])("waiting messages over %s with a window of %d bytes", async (scheme, initialWindowSize) => {
  const authority = await makeAuthority();
  const { cert, key } = await authority.issue("localhost");
  const files = { certFile: directory.write("cert", cert), keyFile: directory.write("key", key) };
  const buffers = new Set();
  const rangeStream = (request, call) => {
    const send = call.send.bind(call);
    let count = 0;
    call.send = (message) => {
      for (const piece of message.pieces) buffers.add(piece.buffer);
      const hasRoom = send(message);
      // This message and the end of the previous one are waiting for the socket or the window.
      if (++count % 50 === 0) reuseMemory();
      return hasRoom;
    };
    startRangeStream(parts, request, call);
  };
  const tls = scheme === "https" ? files : undefined;
  const { listener, port } = await startFixture(
    { rangeStream },
    { url: `${scheme}://127.0.0.1:0`, tls },
  );
  const options = { ca: authority.cert, settings: { initialWindowSize } };
  const session = http2.connect(`${scheme}://127.0.0.1:${port}`, options);
  try {
    await once(session, "connect");
    session.setLocalWindowSize(initialWindowSize);
    const { body, code } = await rawCall(session, "/etcdserverpb.KV/RangeStream", [envelope(ALL)]);
    expect(code).toBe("0");
    const messages = [];
    for (let at = 0; at < body.length; at += 5 + messages.at(-1).length) {
      messages.push(body.subarray(at + 5, at + 5 + body.readUInt32BE(at + 1)));
    }
    expectEverything(messages);
    const chunks = [...buffers].filter(({ byteLength }) => byteLength === CHUNK_BYTES);
    expect(chunks.length).toBeWithin(1, messages.length / 3);
  } finally {
    session.destroy();
    await listener.stop(0);
  }
});

test("pieces that are kept, as by the gateway and the embedded client, never change", () => {
  const kept = [];
  streamTo((message) => kept.push(encodedPieces(null, message)));
  reuseMemory();
  expectEverything(kept.map((pieces) => Buffer.concat(pieces)));
});

test("records from other reads, and those that they have cached, never change", () => {
  const read = (i) => store.getRecord(utf8(keyOf(i)));
  const kept = [];
  streamTo((message) => {
    // The stream has just read the leaf of this key into reused memory.
    const { mod_revision } = decodeKeyValue(message.plain().range_response.kvs.at(-1));
    kept.push([mod_revision - 2, read(mod_revision - 2)]);
    message.release?.();
  });
  for (const [i, record] of kept) {
    expect(Buffer.from(valueAt(i)).equals(decodeKeyValue(record).value)).toBe(true);
    expect(read(i)).toEqual(record);
  }
});

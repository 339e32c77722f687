import { expect, test } from "bun:test";
import { encoded } from "../../api/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { encodeEtcdMessage, MessageType } from "../generated/messages.ts";
import { receiveSnapshot } from "./snapshot-upload.ts";

const disk = new FaultDisk();
openTestDatabase(disk).close();
const database = Buffer.from(disk.contents("db"));

/** Returns the body of etcd's request, in pieces that split the message and the first page. */
function requestBody() {
  const snapshot = { mark: { index: 9, term: 2 } };
  const message = encoded(encodeEtcdMessage, { type: MessageType.SNAPSHOT, term: 2, snapshot });
  const length = Buffer.alloc(8);
  length.writeBigUInt64BE(BigInt(message.length));
  const body = Buffer.concat([length, message, database]);
  const offsets = [0, 5, 12, 40, 5000];
  return ReadableStream.from(offsets.map((offset, at) => body.subarray(offset, offsets[at + 1])));
}

// After a success, etcd's leader counts on the member having the snapshot.
test.each([
  [true, null],
  [false, "the snapshot was not accepted"],
])("the leader is told if it is %p that its snapshot was accepted", async (isAccepted, result) => {
  const chunks = [];
  const sink = {
    write: (chunk) => chunks.push(Buffer.from(chunk)),
    finish: (done) => done(isAccepted),
  };
  const events = { beginSnapshot: () => sink };
  expect(await receiveSnapshot(requestBody(), events, new SeededRandom(1))).toBe(result);
  expect(Buffer.concat(chunks).equals(database)).toBe(true);
});

// What --compact-when-full promises, in situations that random runs do not reach.
import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { CLIENT_CONTEXT, ClientCall } from "./client-call.ts";
import { QuietCluster } from "./quiet-cluster.ts";
import { createRequest } from "./sim-watcher.ts";
import { SimStream } from "./watch-stream.ts";
import { sendRequest } from "./wire.ts";

const QUOTA_BYTES = 600_000;
/** A watcher reads a revision with so many changes from the history, which it pins meanwhile. */
const LARGE_REVISION_KEYS = 1024;
const WRITE_MS_MAX = 2000;

test("a watcher that does not read cannot delay the compaction of a full store", () => {
  const quiet = new QuietCluster(1);
  const [member] = quiet.cluster.members;
  member.flags = {
    "compact-when-full": true,
    "quota-backend-bytes": QUOTA_BYTES,
    "max-txn-ops": LARGE_REVISION_KEYS,
  };
  quiet.start();
  const write = (method, fields) => {
    let outcome;
    const call = new ClientCall((_response, error) => (outcome = { error }));
    member.process.input(0, () => sendRequest(member.services, method, fields, call));
    quiet.until("the response to a write", () => outcome !== undefined, WRITE_MS_MAX);
    expect(outcome.error).toBeNull();
  };
  const listener = { context: CLIENT_CONTEXT, sent() {}, receive() {}, ended() {} };
  const stream = new SimStream(quiet.world, member, quiet.world.random("watch"), () => 0, listener);
  let responseCount = 0;
  // The stream is full after the response that creates the watch and one other.
  stream.sendEncoded = () => ++responseCount < 2;
  const request = { key: "k", rangeEnd: "l", startRevision: 0, previous: true, filters: [] };
  stream.open(createRequest(request, false));
  quiet.rest(100);
  const success = Array.from({ length: LARGE_REVISION_KEYS }, (_, at) => ({
    request_put: { key: utf8(`k${at}`) },
  }));
  const { store } = member.member.state;
  let wasPinned = false;
  quiet.world.afterEvent = () => (wasPinned ||= store.isCompactionPinned());
  for (let at = 0; at < 2; at++) write("Txn", { success });
  const value = new Uint8Array(QUOTA_BYTES / 20);
  for (let at = 0; at < 30; at++) write("Put", { key: utf8("k"), value });
  expect(wasPinned).toBe(true);
});

// What --compact-when-full promises, step by step.

import { expect, test } from "bun:test";
import { AlarmType, decodeKeyValue, errNoSpace } from "../../../src/api/index.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { long } from "../../support/marks.ts";
import { CLIENT_CONTEXT, ClientCall } from "../clients/client-call.ts";
import { createRequest } from "../clients/sim-watcher.ts";
import { SimStream } from "../clients/watch-stream.ts";
import { sendRequest } from "../clients/wire.ts";
import { QuietCluster } from "./quiet-cluster.ts";

const QUOTA_BYTES = 600_000;
/** A watcher reads a revision with so many changes from the history, which it pins meanwhile. */
const LARGE_REVISION_KEYS = 1024;
const WRITE_MS_MAX = 2000;

/** Starts one member for each quota. `write` returns the error of a request, or null. */
function started(quotasBytes) {
  const quiet = new QuietCluster(quotasBytes.length);
  const { members } = quiet.cluster;
  for (const [at, member] of members.entries()) {
    member.flags = {
      "compact-when-full": true,
      "quota-backend-bytes": quotasBytes[at],
      "max-txn-ops": LARGE_REVISION_KEYS,
    };
  }
  quiet.start();
  const [member] = members;
  const write = (method, fields) => {
    let outcome;
    const call = new ClientCall((_response, error) => (outcome = { error }));
    member.process.input(0, () => sendRequest(member.services, method, fields, call));
    quiet.until("the response to a write", () => outcome !== undefined, WRITE_MS_MAX);
    return outcome.error;
  };
  return { quiet, member, write };
}

test("a write that has waited for room stores the value that was sent", () => {
  const { member, write } = started([QUOTA_BYTES]);
  const { store } = member.member.state;
  for (let at = 0; store.compactRevision() < 0; at++) {
    const value = new Uint8Array(QUOTA_BYTES / 20).fill(at);
    expect(write("Put", { key: utf8("k"), value })).toBeNull();
    expect(decodeKeyValue(store.getRecord(utf8("k"))).value).toEqual(value);
  }
});

test("a member with more room leaves the alarm of a full member alone", () => {
  const { quiet, member, write } = started([QUOTA_BYTES, 4 * QUOTA_BYTES]);
  const value = new Uint8Array(QUOTA_BYTES / 20);
  let error = null;
  for (let at = 0; error === null; at++) error = write("Put", { key: utf8(`k${at}`), value });
  expect(error).toBe(errNoSpace);
  const { alarms } = member.member.state;
  quiet.until("the alarm", () => alarms.isActive(AlarmType.NOSPACE));
  const { world } = quiet;
  const isDisarmed = () => !alarms.isActive(AlarmType.NOSPACE);
  expect(world.runUntil(world.nowMs + 1000, isDisarmed)).toBe(false);
});

long.test("a watcher that does not read cannot delay the compaction of a full store", async () => {
  const { quiet, member, write } = started([QUOTA_BYTES]);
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
  for (let at = 0; at < 2; at++) expect(write("Txn", { success })).toBeNull();
  const value = new Uint8Array(QUOTA_BYTES / 20);
  for (let at = 0; at < 30; at++) expect(write("Put", { key: utf8("k"), value })).toBeNull();
  expect(wasPinned).toBe(true);
});

import { expect, test } from "bun:test";
import { type EventInit, encodeWatchResponse, type WatchResponseInit } from "../../../api/index.ts";
import type { LoadConnections } from "../load/connection-set.ts";
import { envelope } from "../load/request-source.ts";
import { objectKey } from "./keys.ts";
import { PodStep, Resource } from "./model.ts";
import { ObjectTable } from "./population.ts";
import { Values } from "./values.ts";
import { Watchers } from "./watchers.ts";
import { RevisionTally } from "./write-source.ts";

/** The slots of the three pod watches. */
const POD_SLOTS = [3, 4, 5];
const RECEIVED_MS = 100;
const key = objectKey(Resource.pods, 1, 0).slice();
const value = new Values(1).build(Resource.pods, 1, 0, PodStep.bind, 90);

function update(mod_revision: number): EventInit {
  return { kv: { key, value, mod_revision, version: 2 } };
}

function createWatchers(): Watchers {
  const pods = new ObjectTable(2);
  pods.deletionsMs[1] = 40;
  return new Watchers(() => ({}) as LoadConnections, [new ObjectTable(0), pods]);
}

function deliver(watchers: Watchers, slot: number, response: WatchResponseInit, step = 1e6): void {
  const bytes = Buffer.from(envelope((writer) => encodeWatchResponse(writer, response)));
  for (let at = 0; at < bytes.length; at += step) {
    watchers.onBytes(slot, bytes, at, Math.min(at + step, bytes.length), RECEIVED_MS);
  }
}

/** Two watchers receive the revisions 5, 7 and 9, which were written. The third gets `revisions`. */
function verify(revisions: number[], allSucceeded = true) {
  const watchers = createWatchers();
  const written = new RevisionTally();
  for (const revision of [5, 7, 9]) written.add(revision);
  for (const slot of POD_SLOTS) {
    deliver(watchers, slot, { events: (slot === 5 ? revisions : [5, 7, 9]).map(update) });
  }
  return watchers.verify([new RevisionTally(), written], allSucceeded);
}

test("events are timed from the schedule, however the stream is split", () => {
  const deletion = { type: 1, kv: { key, mod_revision: 301 } };
  for (const step of [1, 2, 7, 100, 16_384, 1e6]) {
    const watchers = createWatchers();
    deliver(watchers, 3, { header: { revision: 1, cluster_id: 2n ** 64n - 1n } }, step);
    deliver(watchers, 3, {}, step);
    deliver(watchers, 3, { events: [update(300), deletion] }, step);
    expect(watchers.latencies).toMatchObject({ count: 2, minMs: 10, maxMs: 60 });
    expect([watchers.slowCount, watchers.error]).toEqual([1, null]);
  }
});

test("lost, late, repeated and foreign events are told apart", () => {
  const none = { lost: 0, undelivered: 0, unexpected: 0 };
  expect(verify([5, 7, 9])).toEqual(none);
  expect(verify([5, 9])).toEqual({ ...none, lost: 1 });
  expect(verify([5])).toEqual({ ...none, undelivered: 2 });
  expect(verify([5, 7, 7, 9])).toEqual({ ...none, unexpected: 1 });
  expect(verify([5, 8, 9])).toEqual({ ...none, unexpected: 1 });
  expect(verify([5, 7, 8, 9])).toEqual({ ...none, unexpected: 1 });
  expect(verify([5, 7, 8, 9], false)).toEqual(none);
});

test("a watch advances with events and progress notifications, and no event may precede those", () => {
  const watchers = createWatchers();
  const revisions = [
    { header: { revision: 9 }, created: true },
    { header: { revision: 9 }, events: [update(5)] },
    { header: { revision: 8 }, watch_id: -1 },
    { header: { revision: 9 }, events: [update(7)] },
  ].map((response) => {
    deliver(watchers, 4, response);
    return watchers.podRevision(1);
  });
  expect(revisions).toEqual([0, 5, 8, 8]);
  expect(watchers.verify([new RevisionTally(), new RevisionTally()], false).unexpected).toBe(1);
});

test("a canceled watch and an event of another writer are errors", () => {
  const errors = [
    { canceled: true, cancel_reason: "permission denied" },
    { canceled: true, compact_revision: 8 },
    { events: [update(5)] },
    { events: [{ kv: { key, mod_revision: 5, version: 1 } }] },
  ].map((response) => {
    const watchers = createWatchers();
    deliver(watchers, 3, response);
    return watchers.error;
  });
  expect(errors).toEqual([
    "a watch was canceled: permission denied",
    "a watch was canceled: the next revision that the watch needed was compacted",
    null,
    "a watch received an event that this benchmark did not cause",
  ]);
});

test("a malformed or compressed response is an error", () => {
  const fieldExceedsMessage = [0, 0, 0, 0, 2, 0x5a, 9];
  const truncatedNumber = [0, 0, 0, 0, 2, 0x18, 0x80, 1];
  for (const bytes of [fieldExceedsMessage, truncatedNumber, [1, 0, 0, 0, 0]]) {
    const watchers = createWatchers();
    watchers.onBytes(3, Buffer.from(bytes), 0, bytes.length, 0);
    expect(watchers.error).toBe("a watch response is malformed");
  }
});

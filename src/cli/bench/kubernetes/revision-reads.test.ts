import { expect, test } from "bun:test";
import { encodeRangeResponse } from "../../../api/index.ts";
import { envelope } from "../load/request-source.ts";
import { RevisionReads, WAITING_READS_MAX } from "./revision-reads.ts";

function createReads() {
  const state = { nowMs: 0, revisions: [5, 5, 5], requests: [] };
  const watches = {
    podRevision: (server) => state.revisions[server],
    requestPodProgress: (server) => state.requests.push([server, state.nowMs]) > 0,
  };
  const reads = new RevisionReads(watches, { monotonicMs: () => state.nowMs });
  const read = (slot, revision) => {
    const response = { header: { revision } };
    const bytes = Buffer.from(envelope((writer) => encodeRangeResponse(writer, response)));
    reads.next(0, state.nowMs, slot);
    reads.onBytes(slot, bytes, 0, bytes.length);
    return reads.onResponse(slot, true);
  };
  return { state, reads, read };
}

test("a read waits until its API server's watch has reached the revision", () => {
  const { state, reads, read } = createReads();
  expect([read(0, 5), read(4, 6)]).toEqual([null, null]);
  expect([reads.latencies.count, reads.waitingCount]).toEqual([1, 1]);
  state.revisions = [6, 5, 6];
  reads.updateAll();
  expect(reads.waitingCount).toBe(1);
  state.nowMs = 40;
  state.revisions[1] = 6;
  reads.update(1);
  expect([reads.latencies.maxMs, reads.waitingCount]).toEqual([40, 0]);
});

test("each API server requests progress at most once in 100 ms, and only while reads wait", () => {
  const { state, reads, read } = createReads();
  read(0, 5);
  read(1, 6);
  state.nowMs = 99;
  read(1, 7);
  read(2, 7);
  state.revisions[2] = 7;
  for (state.nowMs of [100, 199, 200]) reads.updateAll();
  expect(state.requests.join(" ")).toBe("1,0 2,99 1,100 1,200");
  expect(reads.progressRequests).toBe(4);
});

test("a response without a revision and too many waiting reads are errors", () => {
  const { reads, read } = createReads();
  expect(read(0, 0)).toContain("malformed");
  for (let i = 0; i < WAITING_READS_MAX; i++) read(0, 6);
  expect(read(0, 6)).toContain("too many reads");
  expect(reads.waitingCount).toBe(WAITING_READS_MAX);
});

import { expect, test } from "bun:test";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { ArchiveFiles } from "../format/archive-files.ts";
import { bufferSizes } from "../format/buffer-sizes.ts";
import type { ObjectTools } from "../format/envelope.ts";
import { TEST_TOOLS } from "../testing/archived-log.ts";
import { appendObject, endOfTimeline } from "../timeline/timeline-end.ts";

const TIMELINE = "0000000000000005-0001";

const MIB = 1024 * 1024;

test("a large log object is written and read back without hashing much in one turn", async () => {
  const hashed = { inTurn: 0, mostInTurn: 0, all: 0 };
  const tools: ObjectTools = {
    ...TEST_TOOLS,
    compression: { compress: async (bytes) => bytes, decompress: async (bytes) => bytes },
    nextTurn: async () => {
      hashed.inTurn = 0;
    },
    newDigest: (algorithm) => {
      const digest = TEST_TOOLS.newDigest(algorithm);
      const update = (bytes: Uint8Array) => {
        hashed.all += bytes.length;
        hashed.inTurn += bytes.length;
        hashed.mostInTurn = Math.max(hashed.mostInTurn, hashed.inTurn);
        digest.update(bytes);
      };
      return { update, finish: () => digest.finish() };
    },
  };
  const files = new ArchiveFiles(new FaultStore(), tools, new SimClock());
  const entries = [1, 2, 3, 4].map((index) => {
    return { index, term: 1, kind: 0, data: new Uint8Array(MIB).fill(index) };
  });
  const last = { index: 4, term: 1, digest: new Uint8Array(32) };
  const object = {
    epoch: 0,
    isComplete: false,
    takeover: null,
    instance: "",
    leaseMs: 0,
    state: 0,
    last,
    entries,
    marks: [],
  };
  const written = await appendObject(
    files,
    { timeline: TIMELINE, number: 0, digest: new Uint8Array(0), last },
    object,
  );
  expect((await endOfTimeline(files, TIMELINE)).digest).toEqual(written!.end.digest);
  expect(hashed.all).toBeGreaterThan(8 * MIB);
  expect(hashed.mostInTurn).toBeLessThanOrEqual(MIB);
});

test("buffers shrink with a small memory limit", () => {
  expect(bufferSizes(256 * MIB)).toEqual({
    objectBytes: 2 * MIB,
    mergedBytes: 4 * MIB,
    uploads: 1,
    partBytes: MIB,
    downloadBytes: 4 * MIB,
    batchBytes: 2 * MIB,
    pageCacheBytes: 4 * MIB,
  });
  expect(bufferSizes()).toEqual({
    objectBytes: 8 * MIB,
    mergedBytes: 16 * MIB,
    uploads: 4,
    partBytes: 4 * MIB,
    downloadBytes: 64 * MIB,
    batchBytes: 64 * MIB,
    pageCacheBytes: 256 * MIB,
  });
});

// The maintenance of a member downloads only what fits into its free memory.
import { expect, test } from "bun:test";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { ArchiveFiles } from "../format/archive-files.ts";
import { findCorruption } from "../restore/verify.ts";
import { PeriodicPruner } from "../retention/periodic-pruner.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember, TEST_TOOLS } from "../testing/archived-log.ts";
import { ScriptedCluster } from "../testing/scripted-cluster.ts";
import { LogMerger } from "./log-merger.ts";

const AUDIT_MS = 300_000;
const HOUR_MS = 3_600_000;
const RETENTION_MS = 24 * HOUR_MS;
const PART_BYTES = 512 * 1024;

/** `memory.windowBytes` is the size of the downloads that fit. */
function setup() {
  const fixture = new ArchiveFixture();
  const { log, store, clock } = fixture;
  const memory = { windowBytes: Infinity };
  const tools = { ...TEST_TOOLS, roomBytes: () => 8 * memory.windowBytes };
  log.files = new ArchiveFiles(store, tools, clock);
  const sizesIn = (folder) =>
    [...store.objects].filter(([name]) => name.includes(folder)).map(([, { length }]) => length);
  return { fixture, log, store, clock, memory, sizesIn };
}

/** A restore test would run in another process, so its downloads do not count. */
function startLeader(log) {
  return Object.assign(new ArchivingMember(log, null, { proofIntervalMs: 0 }), { isLeading: true });
}

async function writeObjects(fixture, member, count) {
  for (let i = 0; i < count; i++) {
    fixture.write(member);
    await fixture.log.advance(1000);
  }
}

test("log objects stay until there is memory to verify the file that replaces them", async () => {
  const { fixture, log, store, memory, sizesIn } = setup();
  const member = startLeader(log);
  const remove = store.remove;
  store.remove = async () => {};
  await writeObjects(fixture, member, 50);
  const [count, largestBytes] = [sizesIn("/log/").length, Math.max(...sizesIn("/merged/"))];
  const readBytes = [];
  const read = store.read.bind(store);
  store.read = async (name) => {
    readBytes.push(store.objects.get(name)?.length ?? 0);
    return read(name);
  };
  store.remove = remove;
  memory.windowBytes = largestBytes - 1;
  await log.advance(2 * AUDIT_MS);
  expect(Math.max(...readBytes)).toBeWithin(1, largestBytes);
  expect(sizesIn("/log/")).toHaveLength(count);
  expect(log.logger.messages().join()).not.toContain("corrupt");
  memory.windowBytes = largestBytes;
  await log.advance(AUDIT_MS);
  expect(sizesIn("/log/").length).toBeLessThan(20);
  memory.windowBytes = Infinity;
  expect(await fixture.archived()).toBe(log.entries.length);
});

test("a failed restore test that cannot be examined is not taken for corruption", async () => {
  const { fixture, log, memory, sizesIn } = setup();
  const restoreCopy = () => Promise.reject(new Error("out of memory"));
  const member = Object.assign(new ArchivingMember(log, null, { restoreCopy }), {
    isLeading: true,
  });
  memory.windowBytes = 100;
  await writeObjects(fixture, member, 70);
  expect(log.logger.messages()).toContain("failed to run the restore test");
  expect(sizesIn("/base/")).toHaveLength(1);
});

/** Returns a cluster whose database has three parts of half a MiB, and a pruner for it. */
async function setupCluster() {
  const { log, store, clock, memory } = setup();
  const { files, logger } = log;
  files.tools.memory = { limitBytes: 0 };
  const cluster = new ScriptedCluster(files);
  for (let i = 0; i < 11; i++) cluster.putLocally(String(i).padEnd(100_000));
  await cluster.begin("first", false);
  const deps = { archive: files, clock, logger, retentionMs: RETENTION_MS };
  const pruner = new PeriodicPruner(deps, (reason) => expect.unreachable(reason));
  const prune = async (windowBytes) => {
    memory.windowBytes = windowBytes;
    clock.advance(HOUR_MS);
    await pruner.pruneIfDue(cluster.timeline);
    const { bases } = await files.listing(cluster.timeline);
    return { bases: bases.length, isStalled: pruner.isStalled };
  };
  /** Archives a log object that is larger than a part, and leaves the database alone. */
  const writeLargeObject = () => {
    const data = new Uint8Array(PART_BYTES + 1000);
    new SeededRandom(1).fill(data);
    return cluster.archiveEntry({ ...cluster.putLocally("key"), data });
  };
  const addBase = async () => {
    await cluster.put("key");
    await cluster.writeBase();
  };
  return { files, store, clock, logger, memory, cluster, prune, writeLargeObject, addBase };
}

test("an expired base stays, and is reported, until there is memory for a part of its successor", async () => {
  const { clock, logger, prune, addBase } = await setupCluster();
  await addBase();
  clock.advance(RETENTION_MS);
  expect(await prune(PART_BYTES - 1)).toEqual({ bases: 2, isStalled: true });
  expect(JSON.stringify(logger)).toContain("not enough free memory to verify an object of 524 kB");
  expect(await prune(PART_BYTES)).toEqual({ bases: 1, isStalled: false });
});

test("an expired timeline stays until there is memory for the log of its successor", async () => {
  const { files, clock, cluster, prune, writeLargeObject } = await setupCluster();
  await cluster.begin("gap", true);
  await writeLargeObject();
  clock.advance(RETENTION_MS);
  expect((await prune(PART_BYTES)).isStalled).toBe(true);
  expect(await files.timelines()).toHaveLength(2);
  expect((await prune(2 * PART_BYTES)).isStalled).toBe(false);
  expect(await files.timelines()).toHaveLength(1);
});

test("a corrupt base is found although the log after it does not fit", async () => {
  const { files, store, memory, cluster, writeLargeObject } = await setupCluster();
  await writeLargeObject();
  const [name, bytes] = [...store.objects].find(([each]) => each.includes("/part/"));
  store.objects.set(name, bytes.slice(0, -1));
  memory.windowBytes = PART_BYTES;
  expect(await findCorruption(files, cluster.timeline)).toContain("is truncated");
});

test("a large log object keeps only the redundant bases of its own hour", async () => {
  const { clock, prune, writeLargeObject, addBase } = await setupCluster();
  await writeLargeObject();
  for (let i = 0; i < 4; i++) {
    clock.advance(HOUR_MS / 2);
    await addBase();
  }
  expect(await prune(PART_BYTES)).toEqual({ bases: 4, isStalled: false });
  expect(await prune(2 * PART_BYTES)).toEqual({ bases: 3, isStalled: false });
});

test.each([
  ["a timeline", 8, { part: 3, log: 4 }],
  ["a timeline", 1, { part: 1, log: 1 }],
  ["a replacement", 8, { part: 1, log: 1 }],
])("a check of %s with memory for %d parts reads %j at once", async (what, parts, expected) => {
  const { files, store, memory, cluster } = await setupCluster();
  const data = new Uint8Array(PART_BYTES * 0.6);
  new SeededRandom(1).fill(data);
  for (let i = 0; i < 5; i++) await cluster.archiveEntry({ ...cluster.putLocally("key"), data });
  const { bases, logs } = await files.listing(cluster.timeline);
  const base = await files.base(cluster.timeline, bases[0].index);
  const [running, peaks] = [0, 0].map(() => ({ part: 0, log: 0 }));
  const read = store.read.bind(store);
  store.read = async (name) => {
    const folder = name.split("/")[1];
    if (!(folder in peaks)) return read(name);
    peaks[folder] = Math.max(peaks[folder], ++running[folder]);
    return read(name).finally(() => running[folder]--);
  };
  memory.windowBytes = parts * PART_BYTES;
  const objects = what === "a timeline" ? undefined : { base, logs };
  expect(await findCorruption(files, cluster.timeline, objects)).toBeNull();
  expect(peaks).toEqual(expected);
});

test.each([
  [2000, Infinity, 0],
  [Infinity, 4000, 0],
  [Infinity, 4000, 20],
])(
  "with a maximum of %p bytes, a window of %p and a boundary at %d, merges stay within 2,000 bytes",
  async (bytesMax, windowBytes, boundary) => {
    const { log, memory, sizesIn } = setup();
    const cluster = new ScriptedCluster(log.files);
    await cluster.begin("first", false);
    for (let i = 0; i < 20; i++) await cluster.put("key");
    const merger = new LogMerger(log.files, bytesMax, expect.unreachable);
    merger.refresh(cluster.timeline, await log.files.listing(cluster.timeline), 0);
    merger.holdBoundary(boundary);
    memory.windowBytes = windowBytes;
    await merger.merge(2);
    expect(Math.max(...sizesIn("/merged/"))).toBeWithin(1500, 2001);
  },
);

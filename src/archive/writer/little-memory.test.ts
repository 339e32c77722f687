// The maintenance of a member downloads only what fits into its free memory.
import { expect, test } from "bun:test";
import { ArchiveFiles } from "../format/archive-files.ts";
import { findCorruption } from "../restore/verify.ts";
import { pruneTimelines } from "../retention/prune-archive.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember, TEST_TOOLS } from "../testing/archived-log.ts";
import { ScriptedCluster } from "../testing/scripted-cluster.ts";

const AUDIT_MS = 300_000;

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

test("a merge takes half of what fits, and the merged objects are removed", async () => {
  const { fixture, log, memory, sizesIn } = setup();
  memory.windowBytes = 3000;
  const member = startLeader(log);
  await writeObjects(fixture, member, 100);
  expect(Math.max(...sizesIn("/merged/"))).toBeWithin(1000, 1501);
  expect(sizesIn("/log/").length).toBeLessThan(30);
  expect(await fixture.archived()).toBe(log.entries.length);
});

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
  memory.windowBytes = largestBytes;
  await log.advance(AUDIT_MS);
  expect(sizesIn("/log/").length).toBeLessThan(20);
  expect(await fixture.archived()).toBe(log.entries.length);
});

test("an expired base stays until there is memory for a part of its successor", async () => {
  const { log, clock, memory } = setup();
  const { files } = log;
  const cluster = new ScriptedCluster(files);
  await cluster.begin("first", false);
  await cluster.put("key");
  await cluster.writeBase();
  clock.advance(1000);
  const { bases } = await files.listing(cluster.timeline);
  const { sizeBytes } = await files.base(cluster.timeline, bases.at(-1).index);
  memory.windowBytes = sizeBytes - 1;
  expect(await pruneTimelines(files, clock.wallMs())).toBe(0);
  memory.windowBytes = sizeBytes;
  expect(await pruneTimelines(files, clock.wallMs())).toBeGreaterThan(0);
});

test.each([
  [Infinity, { part: 3, log: 4 }],
  [1, { part: 1, log: 1 }],
])("if %p bytes fit, a check of a timeline reads %j objects at once", async (bytes, expected) => {
  const { log, store, memory } = setup();
  // This limit divides the base into parts of half a MiB.
  log.files.tools.memory = { limitBytes: 0 };
  const cluster = new ScriptedCluster(log.files);
  for (let i = 0; i < 12; i++) cluster.putLocally(String(i).repeat(i < 10 ? 100_000 : 50_000));
  await cluster.begin("first", false);
  for (let i = 0; i < 10; i++) await cluster.put("key");
  const [running, peaks] = [0, 0].map(() => ({ part: 0, log: 0 }));
  const read = store.read.bind(store);
  store.read = async (name) => {
    const folder = name.split("/")[1];
    if (!(folder in peaks)) return read(name);
    peaks[folder] = Math.max(peaks[folder], ++running[folder]);
    return read(name).finally(() => running[folder]--);
  };
  memory.windowBytes = bytes;
  expect(await findCorruption(log.files, cluster.timeline)).toBeNull();
  expect(peaks).toEqual(expected);
});

// What pruning must keep although it looks old.

import { expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { RetryingStore } from "../../io/index.ts";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { PagedStore } from "../../io/testing/paged-store.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { markCurrent, readCurrent } from "../catalog/current-timeline.ts";
import { readCatalog } from "../catalog/read-catalog.ts";
import { ArchiveFiles } from "../format/archive-files.ts";
import { MissingKey } from "../format/archive-problem.ts";
import { IMAGES, imagePartName, imagePrefix, partName, timelineObject } from "../format/names.ts";
import { ArchivedLog } from "../testing/archived-log.ts";
import { ScriptedCluster } from "../testing/scripted-cluster.ts";
import { recordClockStep } from "../timeline/clock-steps.ts";
import { pruneImages } from "./images.ts";
import { PeriodicPruner } from "./periodic-pruner.ts";
import { pruneTimeline, pruneTimelines } from "./prune-archive.ts";
import { Pruner } from "./pruning.ts";
import { removeRedundant } from "./removal.ts";
import { outdated, replacedTimelines } from "./retention.ts";

const DAY_MS = 86_400_000;
const RETENTION_MS = 7 * DAY_MS;

/** Returns an archive whose current timeline has one base. `skew` sets the member's and the store's wall clock wrong. */
async function setup() {
  const clock = new SimClock();
  const realMs = clock.wallMs.bind(clock);
  const skew = { memberMs: 0, storeMs: 0 };
  clock.wallMs = () => realMs() + skew.memberMs;
  const store = new FaultStore({ wallMs: () => realMs() + skew.storeMs });
  const { files, logger } = new ArchivedLog(store, clock);
  const promote = async (timeline) => markCurrent(files, await readCurrent(files), timeline);
  const cutoffMs = () => clock.wallMs() - RETENTION_MS;
  const first = new ScriptedCluster(files);
  await first.begin("first", false);
  await promote(first.timeline);
  return {
    clock,
    skew,
    store,
    files,
    logger,
    first,
    promote,
    cutoffMs,
    prune: () => pruneTimelines(files, cutoffMs()),
    bases: async () => (await files.listing(first.timeline)).bases,
    async addBase() {
      await first.put("key");
      await first.writeBase();
    },
    async startCopy() {
      clock.advance(1000);
      const copy = await ScriptedCluster.restore(files, first.timeline);
      await copy.begin("copy", false);
      return copy.timeline;
    },
  };
}

test("the retention of an idle timeline counts from its replacement, not from its last write", async () => {
  const { clock, files, first, promote, prune, startCopy } = await setup();
  clock.advance(30 * DAY_MS);
  const successor = await startCopy();
  await promote(successor);
  clock.advance(RETENTION_MS - 1);
  await prune();
  expect(await files.timelines()).toEqual([first.timeline, successor]);
  clock.advance(1);
  await prune();
  expect(await files.timelines()).toEqual([successor]);
});

test.each(["memberMs", "storeMs"])("nothing expires while only %s is ahead", async (ahead) => {
  const { clock, skew, prune, addBase, bases } = await setup();
  await addBase();
  skew[ahead] = 30 * DAY_MS;
  expect(await prune()).toBe(0);
  clock.advance(RETENTION_MS);
  await prune();
  expect(await bases()).toHaveLength(1);
});

test.each([
  ["file:///archive", 2],
  ["s3://bucket", 1],
])(
  "a member that starts a year later by both clocks leaves %s with %i bases",
  async (url, count) => {
    const { clock, store, files, logger, first, addBase, bases } = await setup();
    // A directory shares the member's clock, so it cannot confirm that the year has really passed.
    store.url = url;
    await addBase();
    clock.advance(365 * DAY_MS);
    const deps = { archive: files, clock, logger, retentionMs: RETENTION_MS };
    await new PeriodicPruner(deps, () => {}).pruneIfDue(first.timeline);
    expect(await bases()).toHaveLength(count);
  },
);

test("a base that was written while the clock was behind does not replace recent history", async () => {
  const { clock, skew, files, first, prune, addBase, bases } = await setup();
  clock.advance(30 * DAY_MS);
  await first.put("recent");
  const fromMs = clock.wallMs();
  skew.memberMs = skew.storeMs = -365 * DAY_MS;
  const nextIndex = first.machine.machine.appliedIndex() + 1;
  await recordClockStep(files, first.timeline, nextIndex, fromMs, clock.wallMs());
  await addBase();
  skew.memberMs = skew.storeMs = 0;
  await prune();
  expect(await bases()).toHaveLength(2);
});

test("a replaced timeline is not trimmed while its successor lacks objects", async () => {
  const { clock, store, files, promote, cutoffMs, addBase, bases, startCopy } = await setup();
  await addBase();
  clock.advance(30 * DAY_MS);
  const successor = await startCopy();
  await promote(successor);
  const pruneOthers = () => new Pruner(files, cutoffMs(), RETENTION_MS).pruneOthers(successor);
  const [{ name }] = (await files.listing(successor)).parts;
  const part = store.objects.get(name);
  await store.remove(name);
  expect(await pruneOthers()).toBe(0);
  await store.create(name, part);
  await pruneOthers();
  expect(await bases()).toHaveLength(1);
});

test("an expired copy stays if it has run since the latest promotion", async () => {
  const { clock, files, first, promote, prune, startCopy } = await setup();
  const copy = await startCopy();
  clock.advance(30 * DAY_MS);
  await prune();
  expect(await files.timelines()).toContain(copy);
  await promote(first.timeline);
  await prune();
  expect(await files.timelines()).not.toContain(copy);
});

test("a timeline that the operator names stays until it has expired", async () => {
  const { clock, files, cutoffMs, startCopy } = await setup();
  const copy = await startCopy();
  clock.advance(RETENTION_MS - 1);
  expect(await pruneTimeline(files, copy, cutoffMs())).toBe(0);
  clock.advance(1);
  await pruneTimeline(files, copy, cutoffMs());
  expect(await files.timelines()).not.toContain(copy);
});

test("the retention does not reach an unpromoted timeline of another cluster", async () => {
  const { files, first, startCopy } = await setup();
  const copy = await startCopy();
  const others = [copy, "0000000000000006-0001"];
  const reached = replacedTimelines(await readCatalog(files), first.timeline, others);
  expect(reached.map(({ timeline }) => timeline)).toEqual([copy]);
});

test.each([
  ["stays if the log can be replayed from its start", true],
  ["is removed if every replay needs a base", false],
])("an image that is older than all bases %s", async (_, isReplayable) => {
  const { clock, store, files, first, prune, addBase, bases } = await setup();
  if (isReplayable) {
    const begun = await files.timeline(first.timeline);
    await store.remove(timelineObject(first.timeline));
    const replay = { leaseTtlSecondsMin: 2, previousEtcdVersion: 0 };
    await files.createTimeline(first.timeline, { ...begun, replay });
  }
  await store.remove((await bases())[0].name);
  await store.create(
    imagePartName(imagePrefix(5n, "a".repeat(32)), new Uint8Array(32)),
    EMPTY_BYTES,
  );
  clock.advance(30 * DAY_MS);
  await addBase();
  await prune();
  expect(await store.list(IMAGES)).toHaveLength(isReplayable ? 1 : 0);
});

test("an image stays while the key of a timeline that may refer to it is missing", async () => {
  const { clock, store, files, first, addBase, bases } = await setup();
  await store.remove((await bases())[0].name);
  const part = imagePartName(imagePrefix(5n, "a".repeat(32)), new Uint8Array(32));
  await store.create(part, EMPTY_BYTES);
  clock.advance(30 * DAY_MS);
  await addBase();
  const read = async (name) => {
    if (name.startsWith(first.timeline)) throw new MissingKey(`${name} needs another key`);
    return store.read(name);
  };
  const withoutKey = { read, list: store.list.bind(store), remove: store.remove.bind(store) };
  const isOld = async () => true;
  expect(await pruneImages(new ArchiveFiles(withoutKey, files.tools, clock), isOld)).toBe(0);
  expect(await pruneImages(files, isOld)).toBe(1);
});

test("a first run that may be postponed leaves orphans until the next, but no expired base", async () => {
  const { clock, store, files, logger, first, addBase, bases } = await setup();
  const orphan = partName(first.timeline, 0, new Uint8Array(32));
  await store.create(orphan, EMPTY_BYTES);
  clock.advance(RETENTION_MS);
  await addBase();
  const deps = { archive: files, clock, logger, retentionMs: RETENTION_MS };
  const pruner = new PeriodicPruner(deps, () => {});
  await pruner.pruneIfDue(first.timeline, true);
  expect(store.objects.has(orphan)).toBe(true);
  clock.advance(DAY_MS);
  await pruner.pruneIfDue(first.timeline, true);
  expect(store.objects.has(orphan)).toBe(false);
  clock.advance(RETENTION_MS);
  await new PeriodicPruner(deps, () => {}).pruneIfDue(first.timeline, true);
  expect(await bases()).toHaveLength(1);
});

test("a replaced timeline with more parts than one page is removed completely", async () => {
  const { clock, store, files, first, promote, cutoffMs, startCopy } = await setup();
  for (let at = 0; at < 50; at++) {
    store.objects.set(partName(first.timeline, 100 + at, new Uint8Array(32)), EMPTY_BYTES);
  }
  await promote(await startCopy());
  clock.advance(RETENTION_MS);
  const paged = new RetryingStore(new PagedStore(store, "honors", 20), clock, files.tools.random);
  await pruneTimelines(new ArchiveFiles(paged, files.tools, clock), cutoffMs());
  expect(await files.list(`${first.timeline}/`)).toEqual([]);
});

test("a replaced timeline stays if the store has recently received its log, whatever the member's clock said", async () => {
  const { clock, skew, files, first, promote, prune, startCopy } = await setup();
  await promote(await startCopy());
  clock.advance(2 * RETENTION_MS);
  skew.memberMs = -2 * RETENTION_MS;
  await first.put("key");
  skew.memberMs = 0;
  await prune();
  expect(await files.timelines()).toContain(first.timeline);
});

test("a base that was written again with another log number replaces nothing", async () => {
  const { files, first, addBase, bases } = await setup();
  await addBase();
  await first.put("key");
  const listing = await files.listing(first.timeline);
  const { mark, logNumber } = await files.base(first.timeline, listing.bases[1].index);
  const stale = { mark, logNumber: logNumber + 1 };
  const redundancy = outdated(listing, [stale], stale);
  expect(await removeRedundant(files, first.timeline, listing, redundancy)).toBe(0);
  expect(await bases()).toHaveLength(2);
});

// Compares the retention, on random archives, with one that decides everything from complete listings as 0.12.0 does.

import { expect, test } from "bun:test";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { RetryingStore, silentLogger } from "../../io/index.ts";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { LISTING_KINDS, PagedStore } from "../../io/testing/paged-store.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { runs, testSeed } from "../../io/testing/test-seed.ts";
import { ArchiveFiles } from "../format/archive-files.ts";
import { digestOf, ObjectKind } from "../format/envelope.ts";
import { encodeBase, NO_FILE } from "../format/manifests.ts";
import { baseName, logName, mergedName, notesOf, partName, takeoverName } from "../format/names.ts";
import { TEST_TOOLS } from "../testing/archived-log.ts";
import { readTimeFilter, recordClockStep } from "../timeline/clock-steps.ts";
import { wholeBase } from "../timeline/find-moment.ts";
import { newestFile } from "../timeline/log-files.ts";
import { hasAllParts } from "../timeline/restorability.ts";
import { appendObject, listLogEnd, startOfTimeline } from "../timeline/timeline-end.ts";
import { listForAudit } from "../writer/audit-listing.ts";
import { PeriodicPruner } from "./periodic-pruner.ts";
import { removeRedundant } from "./removal.ts";
import { crowded, outdated, replaced } from "./retention.ts";

const HOUR_MS = 3_600_000;
const TIMELINE = "0000000000000005-0001";
const REPLAY = { leaseTtlSecondsMin: 2, previousEtcdVersion: 0 };

/** Writes a timeline with overlapping merges, takeovers, orphans, competing bases, clock steps and damage. */
async function randomArchive(random, clock) {
  const store = new FaultStore(clock);
  const files = new ArchiveFiles(store, TEST_TOOLS, clock);
  const between = (low, high) => low + (random.uint32() % (high - low + 1));
  const start = { index: 0, term: 1, digest: EMPTY_BYTES };
  let end = startOfTimeline(TIMELINE, { start, isComplete: false, wallMs: clock.wallMs() });
  const written = [EMPTY_BYTES];
  const merge = async (first, last) => {
    if (first >= last) return;
    await store.create(
      mergedName(TIMELINE, first, last),
      Buffer.concat(written.slice(first, last + 1)),
    );
    if (random.chance(0.3)) return;
    for (let number = first; number <= Math.min(last, end.number - 10); number++) {
      if (!store.objects.has(takeoverName(TIMELINE, number)))
        await store.remove(logName(TIMELINE, number));
    }
  };
  for (let index = 1, count = random.chance(0.2) ? 70 : between(2, 25); index <= count; index++) {
    const before = end.number;
    for (let left = between(0, 8); left > 0; left--) {
      if (random.chance(0.1))
        await store.create(takeoverName(TIMELINE, end.number + 1), EMPTY_BYTES);
      ({ end } = await appendObject(files, end, { ...end, instance: "", entries: [], marks: [] }));
      written.push(store.objects.get(logName(TIMELINE, end.number)));
    }
    if (random.chance(0.3)) await merge(before + 1, between(before, end.number));
    if (random.chance(0.8)) await merge(before + 1, end.number);
    if (random.chance(0.1)) await merge(Math.max(1, before - between(0, 12)), end.number);
    const content = utf8(`base ${index}`);
    const digest = digestOf(TEST_TOOLS, EMPTY_BYTES, content);
    await files.create(partName(TIMELINE, index, digest), ObjectKind.part, content);
    const base = {
      mark: { wallMs: clock.wallMs(), index, revision: index },
      logNumber: Math.max(0, end.number - (random.chance(0.15) ? between(1, 15) : 0)),
      sizeBytes: content.length,
      partBytes: content.length,
      salt: EMPTY_BYTES,
      digests: [digest],
      index: NO_FILE,
      replay: REPLAY,
    };
    if (random.chance(0.9))
      await files.create(baseName(TIMELINE, index), ObjectKind.base, encodeBase(base));
    if (random.chance(0.02))
      await recordClockStep(files, TIMELINE, index, clock.wallMs(), clock.wallMs() - 5000);
    clock.advance(between(5, 130) * 60_000);
  }
  const damageChance = random.chance(0.5) ? 0.04 : 0;
  for (const [name, bytes] of store.objects) {
    if (!random.chance(damageChance)) continue;
    if (random.chance(0.5)) store.objects.delete(name);
    else store.objects.set(name, bytes.slice(0, -1));
  }
  return store;
}

async function pruneFromCompleteListings(files, retentionMs) {
  const nowMs = files.clock.wallMs();
  let rejected = null;
  const remove = (listing, redundancy) => {
    rejected = null;
    return removeRedundant(files, TIMELINE, listing, redundancy, (_, object) => {
      rejected = object;
    });
  };
  const read = async () => {
    const listing = await files.listing(TIMELINE);
    const bases = await Promise.all(
      listing.bases.map((each) => wholeBase(files, TIMELINE, [each])),
    );
    return { listing, bases: bases.filter(Boolean) };
  };
  let { listing, bases } = await read();
  for (const redundancy of replaced(listing)) {
    await remove(listing, redundancy);
    if (rejected !== null) break;
  }
  ({ listing, bases } = await read());
  for (const redundancy of crowded(listing, bases, nowMs)) {
    if ((await remove(listing, redundancy)) === 0) break;
  }
  if (retentionMs === 0) return;
  ({ listing, bases } = await read());
  const candidates = [];
  for (const base of bases.filter(
    await readTimeFilter(files, TIMELINE, 0).then(
      (is) =>
        ({ mark }) =>
          is(mark),
    ),
  )) {
    if (base.mark.wallMs > nowMs - retentionMs) break;
    if (hasAllParts(listing, base)) candidates.unshift(base);
  }
  let lockedIndex = Infinity;
  for (const oldest of candidates) {
    if (oldest.mark.index > lockedIndex) continue;
    if (typeof (await remove(listing, outdated(listing, bases, oldest))) === "string") continue;
    if (rejected !== null)
      lockedIndex = listing.bases.find(({ name }) => name === rejected.name)?.index ?? 0;
    if (lockedIndex >= oldest.mark.index) break;
    listing = await files.listing(TIMELINE);
  }
}

/** Does what the audit of a member that has just started does. */
async function prune(files, retentionMs, mayPostpone) {
  const deps = { archive: files, clock: files.clock, logger: silentLogger, retentionMs };
  const pruner = new PeriodicPruner(deps, () => {});
  await pruner.removeMerged(TIMELINE, (await listForAudit(files, TIMELINE)).listing, 0);
  await pruner.pruneIfDue(TIMELINE, mayPostpone);
}

/** Omits the notes of corruption, which depend on the objects that each side has happened to read. */
const namesOf = (store) =>
  [...store.objects.keys()].filter(
    (name) => name.startsWith(TIMELINE) && !name.startsWith(notesOf(TIMELINE)),
  );

test.each(LISTING_KINDS)(
  "pruning removes what complete listings would (store: %s)",
  async (kind) => {
    let removed = 0;
    for (let seed = testSeed; seed < testSeed + runs(24); seed++) {
      const random = new SeededRandom(seed * 10 + LISTING_KINDS.indexOf(kind));
      const clock = new SimClock();
      const expected = await randomArchive(random, clock);
      const store = new FaultStore(clock);
      for (const [name, bytes] of expected.objects) {
        store.objects.set(name, bytes);
        store.modifiedMs.set(name, expected.modifiedMs.get(name));
      }
      const retentionMs = (random.uint32() % 12) * HOUR_MS;
      const lockMs = random.chance(0.3) ? (random.uint32() % 16) * HOUR_MS : 0;
      const paged = new RetryingStore(new PagedStore(store, kind, 20), clock, random);
      const files = new ArchiveFiles(paged, TEST_TOOLS, clock);
      const reference = new ArchiveFiles(expected, TEST_TOOLS, clock);
      const end = newestFile(await reference.listing(TIMELINE));
      await paged.list("");
      expect(newestFile(await listLogEnd(files, TIMELINE))?.last, `seed ${seed}`).toBe(end?.last);
      removed += namesOf(store).length;
      // The lock is lifted for the last round.
      for (const [round, faults] of [{ lockMs }, { lockMs }, {}].entries()) {
        store.faults = expected.faults = faults;
        await pruneFromCompleteListings(reference, retentionMs);
        await prune(files, retentionMs, round === 0);
        const lost = namesOf(expected).filter((name) => !store.objects.has(name));
        expect(lost, `seed ${seed}, round ${round}`).toEqual([]);
      }
      expect(namesOf(store), `seed ${seed}`).toEqual(namesOf(expected));
      removed -= namesOf(store).length;
    }
    expect(removed).toBeGreaterThan(0);
  },
);

// A few runs of the disk simulation. For many more: npm run sim:disk -- --seeds 10000

import { expect } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { hasInvalidMeta } from "../../../src/bbolt/index.ts";
import { storedRuns } from "../../../src/bbolt/testing/edit-pages.ts";
import { Database } from "../../../src/database/index.ts";
import { forEachSeed, runs, testSeed } from "../../../src/io/testing/test-seed.ts";
import { sampleOf } from "../../../src/server/wiring/member-sample.ts";
import { Membership } from "../../../src/state/cluster/index.ts";
import { removeFile } from "../../../src/storage/layout/json-file.ts";
import { long } from "../../support/marks.ts";
import { expectNoViolation } from "../archive/stage-run.ts";
import { FAULT_KINDS, PAGE_BYTES, PATHS } from "./bad-disk.ts";
import { missingCounts, runDiskSeed, type Scenario } from "./run.ts";
import { findSource } from "./sources.ts";

const { test } = long;

const SEEDS_MAX = 100;

function countsOf(scenario: Scenario): ReadonlyMap<string, number> {
  const run = runDiskSeed({ seed: testSeed }, scenario);
  expectNoViolation(run);
  return run.counts;
}

function zeroPages(
  disk,
  first: number,
  end = disk.contents(PATHS.databasePath).length / PAGE_BYTES,
): void {
  const file = disk.open(PATHS.databasePath);
  const zeros = new Uint8Array((end - first) * PAGE_BYTES);
  file.writeAt(zeros, 0, zeros.length, first * PAGE_BYTES);
  file.close();
}

test("no wrong value is served or copied, and a cluster with a source heals", () => {
  forEachSeed(runs(24), (seed) => expectNoViolation(runDiskSeed({ seed })));
});

test.each(FAULT_KINDS)("a %s hits a live page and is detected", (focus) => {
  const counted = new Set<string>();
  for (let n = 0; n < SEEDS_MAX && missingCounts(counted, focus).length > 0; n++) {
    const run = runDiskSeed({ seed: testSeed + n, focus });
    expectNoViolation(run);
    for (const name of run.counts.keys()) counted.add(name);
  }
  expect(missingCounts(counted, focus)).toEqual([]);
});

test.each([1, 3])("a read that fails once does not end a cluster of %d", (founderCount) => {
  const counts = countsOf({
    founderCount,
    hasArchive: false,
    async script(site) {
      const effect = { kind: "fail", code: "EIO" } as const;
      for (const { disk } of site.instances()) {
        disk.inject({ operation: "read", pathIncludes: PATHS.databasePath, effect });
      }
      await site.stage.sleep(3000);
    },
  });
  expect(counts.get("restarted: repair")).toBe(founderCount);
});

test("a running single member that has lost a page of its last commit heals from its log", () => {
  const counts = countsOf({
    founderCount: 1,
    hasArchive: false,
    async script(site) {
      const { disk } = site.instances()[0]!;
      const { pageId } = storedRuns(disk.contents(PATHS.databasePath))[0]!.page;
      zeroPages(disk, pageId, pageId + 1);
      await site.stage.sleep(3000);
    },
  });
  expect(counts.get("restarted: repair")).toBe(1);
});

test("a database is no source if the faults end during a commit that has lost a page", () => {
  const counts = countsOf({
    founderCount: 1,
    hasArchive: false,
    async script(site, [disk], clients) {
      const instance = site.instances()[0]!;
      disk!.begin(["lost-write"], 1, 1);
      void clients.put(instance);
      while (!site.stage.counts.has("lost-write: database")) await site.stage.sleep(0.05);
      await disk!.end();
      expect(await findSource([instance.machine], null)).toBeNull();
      // The member can heal only if it does not commit again.
      instance.kill();
    },
  });
  expect(counts.get("lost-write: database")).toBe(1);
});

test("the scrub of an idle member rewrites its lost meta pages", () => {
  const counts = countsOf({
    founderCount: 1,
    hasArchive: false,
    async script(site) {
      const [instance] = site.instances();
      zeroPages(instance!.disk, 0, 2);
      await site.stage.sleep(3000);
      const { options, parts } = instance!.member!;
      expect(sampleOf(options, parts).databaseRepairsTotal).toBe(1);
      expect(hasInvalidMeta(instance!.disk.open(PATHS.databasePath))).toBe(false);
      instance!.kill();
    },
  });
  expect(counts.has("restarted: repair")).toBe(false);
});

test("members that cannot read their member lists turn to the archive", () => {
  const counts = countsOf({
    founderCount: 3,
    hasArchive: true,
    script(site) {
      for (const instance of site.instances()) {
        instance.kill();
        zeroPages(instance.disk, 2);
      }
    },
  });
  expect(counts.get("restarted: repair")).toBe(3);
});

test("members that have stored no timeline repair themselves from that of their cluster", () => {
  const counts = countsOf({
    founderCount: 3,
    hasArchive: true,
    script(site) {
      for (const instance of site.instances()) {
        const { disk } = instance;
        instance.kill();
        zeroPages(disk, 2);
        removeFile(disk, PATHS.memberDirectory, "archive.json");
      }
    },
  });
  expect(counts.get("restarted: repair")).toBe(3);
});

test("members that cannot open their databases do not wait for each other", () => {
  countsOf({
    founderCount: 3,
    hasArchive: false,
    async script(site) {
      const [intact, ...others] = site.instances();
      for (const instance of others) {
        site.network.cut(intact!.machine.name, instance.machine.name);
        instance.kill();
        zeroPages(instance.disk, 2);
      }
      await site.stage.sleep(2000);
      site.heal();
      await site.stage.sleep(3000);
      expect(site.stage.counts.get("restarted: repair")).toBe(2);
    },
  });
});

test("a member is repaired if its database does not know that its peers have started", () => {
  const counts = countsOf({
    founderCount: 3,
    hasArchive: false,
    script(site) {
      const [instance] = site.instances();
      const { disk } = instance!;
      instance!.kill();
      const file = disk.open(PATHS.databasePath);
      const database = Database.open({ file, pageCacheBytes: 1 << 20, onFailure() {} });
      const membership = new Membership(database);
      membership.correct(
        membership.members().map((member) => ({ ...member, name: "" })),
        [],
      );
      const value = utf8("x".repeat(2 * PAGE_BYTES));
      database.appendRevision(1000, 0, false, value);
      database.commitToBothMetasNow();
      database.close();
      disk.rot(
        PATHS.databasePath,
        Buffer.from(disk.contents(PATHS.databasePath)).indexOf(value),
        1,
      );
    },
  });
  expect(counts.get("restarted: repair")).toBe(1);
});

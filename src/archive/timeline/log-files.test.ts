import { expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { RetryingStore } from "../../io/index.ts";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { PagedStore } from "../../io/testing/paged-store.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { ArchiveFiles } from "../format/archive-files.ts";
import { logName, mergedName } from "../format/names.ts";
import { ArchivedLog, TEST_TOOLS } from "../testing/archived-log.ts";
import { listLogFrom, logAfter } from "./log-files.ts";

const TIMELINE = "0000000000000005-0001";
const single = (number) => logName(TIMELINE, number);
const merged = (first, last) => mergedName(TIMELINE, first, last);

test.each([
  ["later single objects follow it", [merged(5, 14), single(15)], []],
  ["the last single objects are lost", [merged(5, 20)], [merged(11, 12)]],
])("a listing from a base has a merged file that begins earlier if %s", async (_, log, others) => {
  const store = new FaultStore();
  for (const name of [...log, ...others]) store.objects.set(name, EMPTY_BYTES);
  const { files, gap } = logAfter(
    await listLogFrom(new ArchivedLog(store).files, TIMELINE, 10),
    10,
  );
  expect([files.map(({ name }) => name), gap]).toEqual([log, null]);
});

test.each([
  ["before", 0],
  ["between", 1],
  ["after", 2],
])("a merge %s the two listings hides no part of the log", async (_, listingsBefore) => {
  // Either listing may reach the store first, and the merge may cover the start of the log or its middle.
  for (const slower of ["/log/", "/merged/"]) {
    for (const first of [9, 11, 13]) {
      const store = new FaultStore();
      for (let at = 9; at <= 20; at++) store.objects.set(single(at), EMPTY_BYTES);
      const [list, served] = [store.list.bind(store), Promise.withResolvers()];
      const merge = () => {
        store.objects.set(merged(first, 16), EMPTY_BYTES);
        for (let at = first; at <= 16; at++) store.objects.delete(single(at));
      };
      if (listingsBefore === 0) merge();
      store.list = async (prefix) => {
        if (prefix.includes(slower)) await served.promise;
        const objects = await list(prefix);
        if (store.calls.list === listingsBefore) merge();
        served.resolve();
        return objects;
      };
      const archive = new ArchivedLog(store).files;
      archive.hasListedMerged = true;
      const { files, gap } = logAfter(await listLogFrom(archive, TIMELINE, 10), 10);
      expect([files[0].first <= 11, files.at(-1).name, gap]).toEqual([true, single(20), null]);
      expect(store.objects.has(merged(first, 16))).toBe(true);
    }
  }
});

test.each([
  ["honors", true],
  ["unsorted", false],
])("the first listing of a log skips its delete markers (store: %s)", async (kind, skips) => {
  const inner = new FaultStore();
  for (let at = 0; at < 20; at++) inner.objects.set(merged(at * 5 + 1, at * 5 + 5), EMPTY_BYTES);
  inner.objects.set(single(101), EMPTY_BYTES);
  const [backend, clock] = [new PagedStore(inner, kind, 1000), new SimClock()];
  const store = new RetryingStore(backend, clock, TEST_TOOLS.random);
  const { logs } = await listLogFrom(new ArchiveFiles(store, TEST_TOOLS, clock), TIMELINE, 100);
  expect(logs.map(({ name }) => name)).toEqual([single(101)]);
  expect(backend.starts[1].includes("/log/")).toBe(skips);
});

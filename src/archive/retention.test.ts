import { expect, test } from "bun:test";
import { runSteps } from "../base/budget.ts";
import { isBaseDue } from "./base-writer.ts";
import type { Base } from "./manifests.ts";
import { baseName, logName, mergedName, parseListing } from "./names.ts";
import { crowded, mergeable, outdated, replaced } from "./retention.ts";

const TIMELINE = "5-0001";
const NO_REPLAY = { leaseTtlSecondsMin: 1, previousEtcdVersion: 0 };

function base(index: number, wallMs: number, logNumber: number): Base {
  const mark = { wallMs, index, revision: index };
  return {
    mark,
    logNumber,
    sizeBytes: 1,
    partBytes: 1,
    salt: new Uint8Array(0),
    digests: [],
    index: { sizeBytes: 0, digests: [] },
    replay: NO_REPLAY,
  };
}

function listingOf(names: readonly string[]) {
  return runSteps(parseListing(names.map((name) => ({ name, bytes: 10 }))));
}

test("outdated keeps the newest base before the limit and the log after it", () => {
  const names = [
    ...[10, 20, 30].map((index) => baseName(TIMELINE, index)),
    ...[1, 2, 3, 4, 5, 6].map((number) => logName(TIMELINE, number)),
  ];
  const bases = [base(10, 1000, 1), base(20, 2000, 3), base(30, 3000, 5)];
  const listing = listingOf(names);
  const outdatedAt = (keepFromMs: number) => {
    const found = outdated(listing, bases, keepFromMs);
    return [...found.bases, ...found.logs.map(({ name }) => name)];
  };
  expect(outdatedAt(999)).toEqual([]);
  expect(outdatedAt(1999)).toEqual([logName(TIMELINE, 1)]);
  expect(outdatedAt(2500)).toEqual([
    baseName(TIMELINE, 10),
    ...[1, 2, 3].map((number) => logName(TIMELINE, number)),
  ]);
});

test("crowded keeps one base an hour, and all of the last hour", () => {
  const minutes = [0, 20, 50, 70, 110, 150, 170, 180];
  const bases = minutes.map((minute) => base(minute + 1, minute * 60_000, 1));
  const listing = listingOf(bases.map(({ mark }) => baseName(TIMELINE, mark.index)));
  const gone = [21, 51, 111].map((index) => baseName(TIMELINE, index));
  expect(crowded(listing, bases, 180 * 60_000)).toEqual(gone);
});

test("outdated keeps the log of a newer base that another leader began earlier", () => {
  const listing = listingOf(
    [10, 11]
      .map((index) => baseName(TIMELINE, index))
      .concat([1, 2, 3, 4, 5].map((number) => logName(TIMELINE, number))),
  );
  const { logs } = outdated(listing, [base(10, 1000, 4), base(11, 2000, 1)], 1500);
  expect(logs.map(({ first }) => first)).toEqual([1]);
});

test("outdated never names the end of the log, which tells where it goes on", () => {
  const listing = listingOf([baseName(TIMELINE, 10), logName(TIMELINE, 1)]);
  expect(outdated(listing, [base(10, 1000, 1)], 5000)).toEqual({ bases: [], logs: [] });
});

test("mergeable takes single objects after the merged ones, and replaced finds their leftovers", () => {
  const numbers = Array.from({ length: 30 }, (_, i) => i + 1);
  const names = numbers.map((number) => logName(TIMELINE, number));
  const numbersOf = (files: readonly { readonly first: number }[]) =>
    files.map((file) => file.first);
  expect(numbersOf(mergeable(listingOf(names), 5))).toEqual([1, 2, 3, 4, 5]);
  expect(mergeable(listingOf(names), 21)).toEqual([]);
  const partly = listingOf([...names, mergedName(TIMELINE, 1, 5)]);
  expect(numbersOf(mergeable(partly, 5))).toEqual([6, 7, 8, 9, 10]);
  expect(numbersOf(replaced(partly))).toEqual([1, 2, 3, 4, 5]);
});

test("mergeable passes over objects that are large already", () => {
  const sizes = [9, 9, 20, ...Array.from({ length: 20 }, () => 0.01)];
  const listing = runSteps(
    parseListing(
      sizes.map((megabytes, i) => ({ name: logName(TIMELINE, i + 1), bytes: megabytes * 2 ** 20 })),
    ),
  );
  expect(mergeable(listing, 5).map(({ first }) => first)).toEqual([4, 5, 6, 7, 8]);
});

test("isBaseDue when the log takes a restore longer than the database, but not at once again", () => {
  const minutes = (count: number): number => count * 60_000;
  const newest = { ...base(1000, 0, 1), sizeBytes: 100_000_000 };
  const listing = listingOf([logName(TIMELINE, 1), logName(TIMELINE, 2)]);
  expect(isBaseDue(listing, null, 0, 0)).toBe(true);
  expect(isBaseDue(listing, newest, 100_000, minutes(10))).toBe(false);
  expect(isBaseDue(listing, newest, 300_000, minutes(10))).toBe(true);
  expect(isBaseDue(listing, newest, 300_000, minutes(0.5))).toBe(false);
  expect(isBaseDue(listing, newest, 300_000, minutes(10), minutes(1))).toBe(false);
  expect(isBaseDue(listing, newest, 1001, minutes(25 * 60))).toBe(true);
  expect(isBaseDue(listing, newest, 1001, minutes(-25 * 60))).toBe(true);
  expect(isBaseDue(listing, newest, 1000, minutes(25 * 60))).toBe(false);
});

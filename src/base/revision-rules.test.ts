import { expect, test } from "bun:test";
import { offlineRestoreBump, revisionByClock, unarchivedRevisions } from "./revision-rules.ts";

const DAY_MS = 86_400_000;
const RESTORED_MS = Date.UTC(2027);
const RESTORED = revisionByClock({ revision: 7, wallMs: 0 }, RESTORED_MS);

test.each([
  ["a backup without a time", { revision: RESTORED, wallMs: 0 }],
  ["a backup with later writes", { revision: RESTORED + 50, wallMs: RESTORED_MS + 5 }],
  ["a backup after a second restore", { revision: RESTORED + 1e9, wallMs: RESTORED_MS + 5 }],
  ["a backup after a forced start", { revision: RESTORED + 1e10, wallMs: RESTORED_MS + 5 }],
])("%s is restored higher every time, until the clock overtakes its margin", (_, source) => {
  const after = (ms) => revisionByClock(source, RESTORED_MS + ms);
  expect(after(-DAY_MS)).toBe(source.revision + 1e9);
  for (let ms = 1000; ms < 20 * DAY_MS; ms *= 2) {
    expect(after(ms + 1000) - after(ms)).toBeWithin(1000, 10_001);
  }
  expect(after(20 * DAY_MS)).toBe(RESTORED + 200 * DAY_MS);
});

test("a source without a time is no older than its revision", () => {
  const source = { revision: RESTORED + 1e9, wallMs: 1000 };
  expect(revisionByClock(source, RESTORED_MS + 1000)).toBe(RESTORED + 2e9);
});

test("the estimate of unarchived revisions grows with a time of either sign, up to a limit", () => {
  const estimates = [0, 0.5, -1000, Infinity].map(unarchivedRevisions);
  expect(estimates).toEqual([1e6, 1e6 + 100, 1e6 + 1e5, 1e11]);
});

test("an offline restore continues above the archive and above the clock", () => {
  const bump = (archived) => offlineRestoreBump({ revision: 7, wallMs: 0 }, archived, RESTORED_MS);
  expect([0, 1e13 - 2e6, 1e13].map(bump)).toEqual([RESTORED - 7, 1e13, 1e13 + 1e9]);
});

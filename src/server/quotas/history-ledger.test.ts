import { expect, mock, test } from "bun:test";
import { HistoryLedger } from "./history-ledger.ts";
import { gettersOf } from "./testing/getters.ts";

function setup(given = {}) {
  const facts = {
    revision: 100,
    compactRevision: -1,
    isCompacting: false,
    isInTransaction: false,
    recordSizes: { supersededBytes: 70 },
    indexSize: { revisions: 5 },
    keyCount: 5,
    ...given,
  };
  const ledger = new HistoryLedger(gettersOf(facts), () => 6000);
  ledger.update();
  const supersede = (count, bytes) => {
    for (let i = 0; i < count; i++) {
      facts.revision++;
      facts.recordSizes.supersededBytes += bytes;
      ledger.update();
    }
  };
  return { facts, ledger, supersede };
}

test("a compaction lowers the size when it has finished, to within a sixty-fourth", () => {
  const { facts, ledger, supersede } = setup();
  supersede(640, 10);
  for (const compactRevision of [101, 333, 700, 740]) {
    const before = ledger.bytes();
    Object.assign(facts, { compactRevision, isCompacting: true });
    expect(ledger.bytes()).toBe(before);
    facts.isCompacting = false;
    expect(ledger.bytes() - (740 - compactRevision) * 10).toBeWithin(
      0,
      (compactRevision - 100) / 6.4,
    );
  }
  expect([ledger.bytes(), ledger.middleRevision()]).toEqual([0, 740]);
});

test("the middle revision halves the bytes, not the revisions", () => {
  const { facts, ledger, supersede } = setup();
  supersede(999, 10);
  expect(ledger.middleRevision()).toBe(600);
  supersede(10, 5000);
  expect(ledger.middleRevision()).toBe(1104);
  facts.compactRevision = 1105;
  expect([ledger.bytes(), ledger.middleRevision()]).toEqual([20_000, 1107]);
});

test.each([
  [-1, 50],
  [40, 70],
])("loaded history is spread over the revisions after %i", (compactRevision, middle) => {
  const { facts, ledger } = setup({ keyCount: 4, compactRevision });
  expect([ledger.bytes(), ledger.middleRevision()]).toEqual([6000, middle]);
  Object.assign(facts, { recordSizes: { supersededBytes: 0 }, keyCount: 5 });
  expect(ledger.bytes()).toBe(0);
});

test("a compaction that a restart interrupted still lowers the size", () => {
  const { facts, ledger } = setup({ keyCount: 4, compactRevision: 100, isCompacting: true });
  expect(ledger.bytes()).toBe(6000);
  facts.isCompacting = false;
  expect(ledger.bytes()).toBe(0);
});

test("samples become rarer as the history grows", () => {
  const { facts } = setup();
  const revision = mock(() => facts.revision);
  const ledger = new HistoryLedger(gettersOf(facts, { revision }), () => 0);
  facts.recordSizes.supersededBytes = 1e6;
  for (let i = 0; i < 1000; i++, facts.recordSizes.supersededBytes++) ledger.update();
  // Only taking a sample reads the revision.
  expect(revision.mock.calls.length).toBeWithin(200, 250);
});

test("after a compaction inside of loaded history, the middle is that of the rest", () => {
  const { facts, ledger } = setup({ keyCount: 4 });
  facts.compactRevision = 60;
  expect(ledger.middleRevision()).toBe(80);
});

test("a deletion that is observed halfway does not count for the revision before it", () => {
  const { facts, ledger } = setup();
  facts.isInTransaction = true;
  facts.recordSizes.supersededBytes += 5000;
  ledger.update();
  Object.assign(facts, { isInTransaction: false, revision: 101, compactRevision: 100 });
  expect([ledger.bytes(), ledger.middleRevision()]).toEqual([5000, 101]);
});

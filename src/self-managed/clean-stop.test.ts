import { expect, test } from "bun:test";
import { isCleanStop, type StopRecord } from "./clean-stop.ts";

const ARCHIVED = 10;

function record(id: number, changes: Partial<StopRecord> = {}): StopRecord {
  const log = { commit: ARCHIVED, lastIndex: ARCHIVED, uncommittedTerms: [] };
  return { memberId: BigInt(id), voters: [1n, 2n, 3n], ledTerm: 0, ...log, ...changes };
}

const tail = { lastIndex: ARCHIVED + 2, uncommittedTerms: [4] };

test.each([
  ["a quorum has nothing beyond the archive", [record(1), record(2)], true],
  ["only one member has a record", [record(1)], false],
  ["one member has two records", [record(1), record(1)], false],
  ["the records name different voters", [record(1), record(2, { voters: [1n, 2n, 4n] })], false],
  ["the leader of uncommitted entries has no record", [record(1), record(2, tail)], false],
  [
    "the leader of uncommitted entries has a record",
    [record(1, { ...tail, ledTerm: 4 }), record(2, tail)],
    true,
  ],
  [
    "that leader has committed more than the archive has",
    [record(1, { ...tail, commit: ARCHIVED + 1, ledTerm: 4 }), record(2, tail), record(3, tail)],
    false,
  ],
])("a stop, if %s", (_, records, isClean) => {
  expect(isCleanStop(records, ARCHIVED)).toBe(isClean);
});

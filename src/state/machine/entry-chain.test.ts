import { expect, test } from "bun:test";
import { encodePutRequest } from "../../api/index.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { crc32 } from "../../base/crc32.ts";
import { ENTRY_COMMAND } from "../../base/entry-kind.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { WriteTimes } from "../../mvcc/index.ts";
import { chainRows, storedTermMarks } from "./chain-rows.ts";
import { CommandKind } from "./command.ts";
import { encodeCommand } from "./command-codec.ts";
import { EntryChain } from "./entry-chain.ts";
import { TermMarks } from "./term-marks.ts";
import { commandOf, MachineFixture } from "./testing/machine-fixture.ts";

/** Returns a chain over the entries after `start`, of which the one at `oddIndex` is not the usual one. */
function chainOf(start: number, end: number, oddIndex = 0): EntryChain {
  const chain = new EntryChain();
  chain.reset({ start, index: start, hash: 0 }, TermMarks.beginningAt(start, 1, start), start);
  return extend(chain, end, oddIndex);
}

function extend(chain: EntryChain, end: number, oddIndex = 0): EntryChain {
  for (let index = chain.position().index + 1; index <= end; index++) {
    chain.add(index, 1, utf8(index === oddIndex ? "odd" : `entry ${index}`), index);
  }
  return chain;
}

const verdictOf = (one: EntryChain, other: EntryChain) => one.compare(other.summary())?.verdict;

test("one different entry is noticed long afterwards, also if one member lags", () => {
  for (const lag of [0, 1, 7, 300]) {
    expect(verdictOf(chainOf(0, 5000), chainOf(0, 5000 - lag))).toBe("same");
    expect(verdictOf(chainOf(0, 5000), chainOf(0, 5000 - lag, 3))).toBe("different");
  }
});

test("the same data in another term or in another order is a different history", () => {
  const chain = (...entries: [term: number, text: string][]) => {
    const made = chainOf(0, 0);
    for (const [at, [term, text]] of entries.entries()) made.add(at + 1, term, utf8(text), 1);
    return made;
  };
  expect(verdictOf(chain([1, "a"], [1, "b"]), chain([1, "a"], [2, "b"]))).toBe("different");
  expect(verdictOf(chain([1, "a"], [1, "b"]), chain([1, "b"], [1, "a"]))).toBe("different");
});

test("indexes beyond 32 bits are compared", () => {
  const start = 2 ** 32 - 10;
  const odd = chainOf(start, 2 ** 32, start + 1);
  expect(chainOf(start, 2 ** 32 + 500).compare(odd.summary())).toEqual({
    index: 2 ** 32,
    verdict: "different",
  });
});

test("a chain that began later adopts the older one, and never the reverse", () => {
  const [older, newer] = [chainOf(10, 100), chainOf(50, 103)];
  expect(verdictOf(older, newer)).toBe("unrelated");
  older.adopt(newer.summary());
  newer.adopt(older.summary());
  expect(verdictOf(older, newer)).toBe("same");
  expect(newer.position()).toEqual(chainOf(10, 103).position());
  expect(verdictOf(extend(older, 200), extend(newer, 200, 150))).toBe("different");
});

test("different revisions reveal a divergence from before both chains", () => {
  const other = new EntryChain();
  other.reset({ start: 100, index: 100, hash: 0 }, TermMarks.beginningAt(100, 1, 99), 99);
  expect(verdictOf(chainOf(50, 100), other)).toBe("different");
});

test("a malformed summary is ignored", () => {
  const chain = chainOf(5, 20);
  for (const summary of [chain.summary().subarray(8), chain.summary().fill(0xff, 0, 8)]) {
    expect(chain.compare(summary)).toBeNull();
  }
});

function put(fixture: MachineFixture, value: string, etcdVersion = 0): void {
  const request = { key: utf8("key"), value: utf8(value) };
  const data =
    etcdVersion === 0
      ? commandOf(CommandKind.put, 0, encodePutRequest, request)
      : encodeCommand(CommandKind.put, 0, etcdVersion, "", 0, Uint8Array.of(10, 1, 107));
  fixture.apply({ index: fixture.machine.appliedIndex() + 1, term: 1, kind: ENTRY_COMMAND, data });
}

function restart(fixture: MachineFixture): EntryChain {
  fixture.database.commitNow();
  fixture.database.close();
  fixture.open();
  return fixture.machine.chain;
}

const newMachine = () => new MachineFixture(new FaultDisk());

test("the chain survives a restart", () => {
  const [one, twin, other] = [newMachine(), newMachine(), newMachine()];
  put(one, "a");
  put(twin, "a");
  put(other, "b");
  for (const fixture of [one, twin, other]) put(fixture, "c");
  expect(verdictOf(restart(one), twin.machine.chain)).toBe("same");
  expect(verdictOf(one.machine.chain, restart(other))).toBe("different");
});

test("members that have restarted at different indexes can still be compared", () => {
  const [longer, twin, other] = [newMachine(), newMachine(), newMachine()];
  for (const value of "abcdefg") put(longer, value);
  for (const value of "abc") put(twin, value);
  for (const value of "axc") put(other, value);
  const chain = restart(longer);
  expect(verdictOf(chain, restart(twin))).toBe("same");
  expect(verdictOf(chain, restart(other))).toBe("different");
});

test("a new chain begins after a program that does not update the rows", () => {
  const fixture = newMachine();
  put(fixture, "a");
  restart(fixture);
  fixture.database.appliedRows = () => [];
  put(fixture, "b");
  expect(restart(fixture).position()).toEqual({ start: 2, index: 2, hash: 0 });
});

test("stores that begin their chains at the same index and revision differ by their content", () => {
  const restored = (...values: string[]) => {
    const fixture = newMachine();
    fixture.database.appliedRows = () => [];
    for (const value of values) put(fixture, value);
    // A restore that bumps the revision ends the history with a row that has no key.
    fixture.database.appendRevision(1000, 0, false, new Uint8Array(0));
    return restart(fixture);
  };
  expect(verdictOf(restored("a", "b"), restored("x", "b"))).toBe("same");
  expect(verdictOf(restored("a", "b"), restored("a", "c"))).toBe("different");
});

test("the encoding of etcd's entries does not count", () => {
  const [one, other] = [newMachine(), newMachine()];
  put(one, "", 3_005_020);
  put(other, "", 3_005_030);
  expect(verdictOf(one.machine.chain, other.machine.chain)).toBe("same");
});

test("the rows are not mistaken for write times", () => {
  const fixture = newMachine();
  put(fixture, "a");
  restart(fixture);
  const times = new WriteTimes(fixture.database);
  expect(times.revisionAt(100, { revision: 2, compactRevision: 0 })).toEqual({ knownFrom: 0 });
});

test("the summary and the rows keep their format, because other releases read them", () => {
  const chain = chainOf(5, 20);
  const rowsOf = () => chainRows(chain).map(([key, value]) => `${utf8Text(key)} ${crc32(value)}`);
  const before = rowsOf();
  chain.add(21, 2, null, 20);
  chain.add(22, 2, null, 20);
  expect([crc32(chain.summary()), before[3], ...rowsOf()]).toEqual([
    1073731819,
    "cairnWriteTimes.chainTerms 1696784233",
    "cairnWriteTimes.chainStart 357051366",
    "cairnWriteTimes.chainIndex 2448845368",
    "cairnWriteTimes.chainHash 4230878627",
    "cairnWriteTimes.chainTerms 2547062996",
  ]);
  const meta = (key) => chainRows(chain).find(([name]) => utf8Text(name) === utf8Text(key))[1];
  const stored = (appliedIndex, appliedTerm) =>
    storedTermMarks({ meta, appliedIndex, appliedTerm })?.numbers();
  expect([stored(22, 2), stored(23, 2), stored(22, 3)]).toEqual([
    chain.terms.numbers(),
    undefined,
    undefined,
  ]);
});

test("a summary without a common history is neither compared nor adopted", () => {
  const chain = chainOf(5, 20);
  const valid = chainOf(2, 20).summary();
  const startingAt = (start) =>
    new Uint8Array(new Float64Array(valid.buffer).with(0, start).buffer);
  const malformed = [valid.subarray(1), startingAt(-1), startingAt(0.5)];
  expect([valid, ...malformed].map(EntryChain.appliedIndexOf)).toEqual([20, 0, 0, 0]);
  for (const summary of [...malformed, chainOf(1, 3).summary()]) {
    chain.adopt(summary);
    expect(chain.compare(summary)).toBeNull();
  }
  chain.adopt(chainOf(5, 20, 7).summary());
  expect(chain.position()).toEqual(chainOf(5, 20).position());
  expect(verdictOf(chainOf(0, 0), chainOf(0, 9))).toBeUndefined();
});

test("a chain that continues from a snapshot forgets its own marks", () => {
  const chain = chainOf(0, 20);
  chain.reset({ start: 30, index: 30, hash: 0 }, TermMarks.beginningAt(30, 1, 30), 30);
  expect(chain.summary()).toEqual(chainOf(30, 30).summary());
});

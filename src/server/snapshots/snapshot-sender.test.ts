// Tests that a sent snapshot shows one moment, that transfers are bounded, and that raft is told of
// each end exactly once.
import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { type Database, DatabaseImage } from "../../database/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import type { SnapshotMessage, SnapshotSource } from "../../peer/index.ts";
import { encodeMember } from "../../state/cluster/index.ts";
import { SnapshotSender } from "./snapshot-sender.ts";
import { readAll } from "./testing/state-fixture.ts";

interface Sending {
  readonly message: SnapshotMessage;
  readonly source: SnapshotSource;
  readonly done: (arrived: boolean) => void;
}

class Bench {
  readonly disk = new FaultDisk();
  readonly database: Database = openTestDatabase(this.disk);
  readonly clock = new SimClock();
  readonly sending: Sending[] = [];
  readonly reports: string[] = [];
  readonly indexes = new Map();
  readonly sender = new SnapshotSender({
    database: this.database,
    commit: (done) => this.database.commit(done),
    transport: {
      sendSnapshot: (message, source, done) => this.sending.push({ message, source, done }),
    },
    clock: this.clock,
    reportIndex: (member, index) => this.indexes.set(member, index),
    report: (member, arrived) => this.reports.push(`${member} ${arrived}`),
  });

  member(id: bigint, isLearner = false): void {
    const member = { id, peerUrls: [], name: "", clientUrls: [], isLearner };
    this.database.put("members", utf8(`${id}`), utf8(encodeMember(member)));
  }

  applied(index: number, term: number): void {
    this.database.setApplied(index, term);
  }

  /**
   * Asks for a snapshot as raft does. Raft knows an older index, and the members at the time of its
   * request.
   */
  ask(to: bigint): void {
    const snapshot = { index: 3, term: 1, configuration: { voters: [1n], learners: [] } };
    this.sender.send({ kind: "snapshot", from: 1n, to, term: 8, snapshot });
  }
}

test("SnapshotSender sends a mark that the file itself confirms, whatever is applied meanwhile", () => {
  const fixture = new Bench();
  fixture.member(2n);
  fixture.member(1n);
  fixture.member(5n, true);
  fixture.applied(20, 4);
  fixture.ask(2n);
  fixture.member(9n);
  fixture.applied(21, 4);
  fixture.database.commitNow();
  const [{ message, source, done }] = fixture.sending as [Sending];
  expect(message).toMatchObject({ kind: "snapshot", from: 1n, to: 2n, term: 8 });
  const configuration = { voters: [1n, 2n], learners: [5n] };
  expect(message.snapshot).toEqual({ index: 20, term: 4, configuration });
  const bytes = readAll(source);
  const copy = fixture.disk.open("copy", { create: true });
  copy.writeAt(bytes, 0, bytes.length, 0);
  copy.close();
  const image = DatabaseImage.open(fixture.disk, "copy") as DatabaseImage;
  expect([image.appliedIndex, image.appliedTerm]).toEqual([20, 4]);
  while (!image.checkStep());
  expect(image.problems).toEqual([]);
  image.close();
  done(true);
  expect(fixture.reports).toEqual(["2 true"]);
  expect(fixture.database.openReadTransactions()).toBe(0);
});

test("SnapshotSender sends two at a time; a third waits for the end of one", () => {
  const fixture = new Bench();
  fixture.applied(5, 1);
  for (const to of [2n, 3n, 4n]) fixture.ask(to);
  fixture.ask(2n); // raft forgot that it asked
  expect(fixture.sending.map(({ message }) => message.to)).toEqual([2n, 3n]);
  fixture.applied(9, 1);
  fixture.sending[1]!.done(true);
  expect(fixture.sending.map(({ message }) => message.to)).toEqual([2n, 3n, 4n]);
  expect(fixture.sending[2]!.message.snapshot.index).toBe(9);
  fixture.sending[0]!.done(true);
  fixture.sending[2]!.done(true);
  expect(fixture.reports).toEqual(["3 true", "2 true", "4 true"]);
});

test("SnapshotSender reports a failure after a pause, and can be asked again", () => {
  const fixture = new Bench();
  fixture.applied(5, 1);
  fixture.ask(2n);
  fixture.sending[0]!.done(false);
  fixture.ask(2n);
  expect([fixture.reports, fixture.sending.length]).toEqual([[], 1]);
  fixture.clock.advance(500);
  expect(fixture.reports).toEqual(["2 false"]);
  fixture.ask(2n);
  expect(fixture.sending.length).toBe(2);
});

test("SnapshotSender backs off until a transfer succeeds, and keeps no log meanwhile", () => {
  const fixture = new Bench();
  const { sender, sending, indexes, reports, clock } = fixture;
  fixture.applied(5, 1);
  for (const [at, delayMs] of [500, 1000, 2000].entries()) {
    fixture.ask(2n);
    expect(indexes.get(2n)).toBe(5);
    sending[at].done(false);
    clock.advance(delayMs - 1);
    expect([indexes.get(2n), reports.length]).toEqual([0, at]);
    clock.advance(1);
  }
  fixture.ask(2n);
  const { length } = readAll(sending[3].source);
  expect(sender.sample()).toMatchObject([{ sentBytes: length, totalBytes: length, failures: 3 }]);
  sending[3].done(true);
  fixture.ask(2n);
  expect(sender.sample()).toMatchObject([{ memberId: 2n, sentBytes: 0, failures: 0 }]);
});

test("SnapshotSender lets go of the database when the member stops", () => {
  const fixture = new Bench();
  fixture.applied(5, 1);
  for (const to of [2n, 3n]) fixture.ask(to);
  expect(fixture.database.openReadTransactions()).toBe(2);
  fixture.sender.stop();
  expect(fixture.database.openReadTransactions()).toBe(0);
  fixture.sending[0]!.source.close(); // the transport's own end does no harm
  fixture.sending[0]!.done(false);
  expect(fixture.reports).toEqual([]);
  fixture.database.close();
});

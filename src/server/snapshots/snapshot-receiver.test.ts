// Tests that a received snapshot is accepted only if it is complete, sound and as announced, and
// that any fault ends only the transfer.
import { expect, spyOn, test } from "bun:test";
import { encodePutRequest } from "../../api/index.ts";
import { concatBytes, utf8 } from "../../base/bytes.ts";
import { crc32c } from "../../base/crc32c.ts";
import { storedRuns } from "../../bbolt/testing/edit-pages.ts";
import { DatabaseImage, revisionKey } from "../../database/index.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import type { SnapshotMessage, SnapshotSink } from "../../peer/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import { commandOf } from "../../state/machine/testing/machine-fixture.ts";
import { snapshotMetadataOf, storedMembersOf } from "../../storage/install/snapshot-metadata.ts";
import { RandomEntries } from "../testing/random-entries.ts";
import { type SentSnapshot, StateFixture } from "./testing/state-fixture.ts";

const SNAPSHOTS = "/data/member/snap";

function newFixture(): StateFixture {
  const disk = new FaultDisk();
  disk.makeDirectory("/data");
  return new StateFixture(disk);
}

function sentBy(entries: number): SentSnapshot {
  const leader = newFixture();
  for (const entry of new RandomEntries(new SeededRandom(3), 2).take(entries)) leader.apply(entry);
  return leader.send();
}

function begin(fixture: StateFixture, sent: SentSnapshot, id = "1"): SnapshotSink | null {
  const { message, bytes } = sent;
  return fixture.receiver.begin({ id, message, sizeBytes: bytes.length });
}

/** Sends the whole snapshot and returns whether it was accepted. */
function receive(fixture: StateFixture, sent: SentSnapshot, id = "1"): boolean | null {
  const answer = fixture.receive(sent, id);
  fixture.settle();
  return answer.accepted;
}

function files(fixture: StateFixture): string[] {
  return fixture.disk.list(SNAPSHOTS);
}

/** Applies puts of 10 KB, so that the bucket `key` has many pages. */
function putLargeValues(fixture: StateFixture, count: number): StateFixture {
  for (let i = 0; i < count; i++) {
    const request = { key: utf8(`k${i % 150}`), value: new Uint8Array(10_000).fill(65 + (i % 26)) };
    const data = commandOf(CommandKind.put, 0, encodePutRequest, request);
    const index = fixture.state.stateMachine.appliedIndex() + 1;
    fixture.apply({ term: 2, index, kind: 0, data });
  }
  return fixture;
}

/** Counts the bytes that are read from and written to the files that are opened from now on. */
function countBytes(disk: FaultDisk): { read: number; written: number } {
  const counts = { read: 0, written: 0 };
  const open = disk.open.bind(disk);
  disk.open = (path, options) => {
    const file = open(path, options);
    const [readAt, writeAt] = [file.readAt.bind(file), file.writeAt.bind(file)];
    file.readAt = (buffer, offset, length, position) => {
      counts.read += length;
      return readAt(buffer, offset, length, position);
    };
    file.writeAt = (buffer, offset, length, position) => {
      counts.written += length;
      writeAt(buffer, offset, length, position);
    };
    return file;
  };
  return counts;
}

test("the installation reads the rows again only if memory ran out during the check", () => {
  const leader = putLargeValues(newFixture(), 200);
  const sent = leader.send();
  for (const turnsWithMemory of [Number.POSITIVE_INFINITY, 1, 0]) {
    const follower = newFixture();
    const answer = follower.receive(sent);
    for (let turn = 0; answer.accepted === null; turn++) {
      follower.isMemoryExhausted = turn >= turnsWithMemory;
      if (!follower.clock.runNext(follower.clock.monotonicMs())) follower.disk.step();
    }
    expect(answer.accepted).toBe(true);
    const counts = countBytes(follower.disk);
    follower.install(sent.message.snapshot, () => {});
    follower.settle();
    if (Number.isFinite(turnsWithMemory)) expect(counts.read).toBeGreaterThan(200 * 10_000);
    else expect(counts.read).toBeLessThan(100_000);
    expect(follower.view(50)).toEqual(leader.view(50));
  }
});

test("the key index of a superseded snapshot is not used for a later one", () => {
  const leader = newFixture();
  const follower = newFixture();
  expect(receive(follower, putLargeValues(leader, 10).send())).toBe(true);
  const later = putLargeValues(leader, 20).send();
  expect(receive(follower, later, "2")).toBe(true);
  follower.install(later.message.snapshot, () => {});
  follower.settle();
  expect(follower.view()).toEqual(leader.view());
});

test("SnapshotReceiver rejects a snapshot with intact pages and a record that cannot be decoded", () => {
  const leader = putLargeValues(newFixture(), 10);
  leader.commit();
  leader.state.storage.database.put("key", revisionKey(99, 0, false), Uint8Array.of(0x0a, 0x7f));
  const follower = newFixture();
  expect(receive(follower, leader.send())).toBe(false);
  expect(files(follower)).toEqual(["db"]);
});

test("SnapshotReceiver rejects a snapshot of another history", () => {
  const follower = putLargeValues(newFixture(), 5);
  expect(receive(follower, sentBy(20))).toBe(false);
  expect(files(follower)).toEqual(["db"]);
  expect(receive(follower, putLargeValues(newFixture(), 20).send(), "2")).toBe(true);
});

test("SnapshotReceiver does not write blocks of zeros, and the file is the same", () => {
  const sent = sentBy(20);
  const tail = new Uint8Array(1 << 20);
  for (const at of [200_000, 500_000, tail.length - 1]) tail[at] = 1;
  const bytes = concatBytes([sent.bytes, tail]);
  const fixture = newFixture();
  const counts = countBytes(fixture.disk);
  const sink = begin(fixture, { ...sent, bytes })!;
  for (let at = 0; at < bytes.length; at += 250_000) sink.write(bytes.subarray(at, at + 250_000));
  expect(sink.checksum).toBe(crc32c(bytes));
  sink.finish(() => {});
  fixture.settle();
  expect(counts.written).toBeLessThan(sent.bytes.length + tail.length / 4);
  fixture.disk.crash(1);
  expect(fixture.disk.contents(fixture.files.pathOf(21))).toEqual(bytes);
});

test("SnapshotReceiver waits for a running sync, and rejects the snapshot if that sync fails", () => {
  const sent = sentBy(20);
  const bytes = concatBytes([sent.bytes, new Uint8Array(16 << 20)]);
  const fixture = newFixture();
  fixture.settle();
  const { disk, clock } = fixture;
  disk.syncMode = "step";
  disk.inject({ operation: "sync", pathIncludes: ".part", effect: { kind: "fail", code: "EIO" } });
  const answer = fixture.receive({ ...sent, bytes });
  while (clock.runNext(clock.monotonicMs()));
  expect([disk.outstandingSyncs, answer.accepted]).toEqual([1, null]);
  fixture.settle();
  expect([answer.accepted, files(fixture)]).toEqual([false, ["db"]]);
});

test("SnapshotReceiver keeps the file under its index and tells raft, which may not want it", () => {
  for (const isTaken of [true, false]) {
    const fixture = newFixture();
    const sent = sentBy(20);
    const told: SnapshotMessage[] = [];
    fixture.deliver = (message) => {
      expect(files(fixture)).toEqual(["0000000000000015.snap.db", "db"]);
      told.push(message);
      return isTaken;
    };
    expect(receive(fixture, sent)).toBe(true);
    expect(told).toEqual([sent.message]);
    expect(files(fixture)).toEqual(isTaken ? ["0000000000000015.snap.db", "db"] : ["db"]);
    expect(fixture.files.isTaken(21)).toBe(isTaken);
    const { snapshotSaveSeconds, snapshotSyncSeconds } = fixture.state.instruments;
    expect(snapshotSaveSeconds.counts.reduce((sum, count) => sum + count)).toBe(1);
    expect(snapshotSyncSeconds.counts.reduce((sum, count) => sum + count)).toBe(1);
  }
});

test("SnapshotReceiver goes on where a broken connection left off, under the same id only", () => {
  const fixture = newFixture();
  const sent = sentBy(30);
  const { bytes } = sent;
  const first = begin(fixture, sent)!;
  first.write(bytes.subarray(0, 10_000));
  first.suspend();
  first.write(bytes.subarray(0, 10)); // comes too late
  const second = begin(fixture, sent)!;
  expect(second.receivedBytes).toBe(10_000);
  expect(receive(fixture, sent)).toBe(true);

  const other = newFixture();
  begin(other, sent)!.write(bytes.subarray(0, 10_000));
  // The sender starts again: its old transfer is dead, whether or not that was noticed.
  expect(begin(other, sent, "2")!.receivedBytes).toBe(0);
  expect(receive(other, sent, "2")).toBe(true);
});

test("SnapshotReceiver logs the progress of a slow transfer every ten seconds", () => {
  const [fixture, sent] = [newFixture(), sentBy(20)];
  const sink = begin(fixture, sent);
  using info = spyOn(fixture.logger, "info");
  for (let at = 0; at < 500; at += 100) {
    fixture.clock.advance(5000);
    sink.write(sent.bytes.subarray(at, at + 100));
  }
  expect(info.mock.calls.map(([, fields]) => fields)).toEqual(
    [200, 400].map((bytes) => ({ "received-bytes": bytes, "total-bytes": sent.bytes.length })),
  );
});

test("SnapshotReceiver takes one at a time; a newer leader goes first", () => {
  const fixture = newFixture();
  const sent = sentBy(20);
  begin(fixture, sent)!.write(sent.bytes.subarray(0, 100));
  const from = (member: bigint, term: number): SentSnapshot => ({
    ...sent,
    message: { ...sent.message, from: member, term },
  });
  const { term } = sent.message;
  expect(begin(fixture, from(8n, term), "2")).toBeNull();
  expect(receive(fixture, from(8n, term + 1), "2")).toBe(true);
});

test("SnapshotReceiver refuses what raft has already, and lets raft answer", () => {
  const fixture = newFixture();
  const sent = sentBy(20);
  for (const entry of new RandomEntries(new SeededRandom(3), 2).take(25)) fixture.apply(entry);
  const told: SnapshotMessage[] = [];
  fixture.deliver = (message) => {
    told.push(message);
    return false;
  };
  expect(begin(fixture, sent)).toBeNull();
  expect(told).toEqual([]);
  fixture.settle();
  expect(told).toEqual([sent.message]);
});

test("SnapshotReceiver refuses before the disk is full, and what the log needs stays free", () => {
  const fixture = newFixture();
  const sent = sentBy(20);
  fixture.disk.capacityBytes = fixture.disk.usedBytes() + sent.bytes.length + (1 << 20) - 1;
  expect(begin(fixture, sent)).toBeNull();
  expect(files(fixture)).toEqual(["db"]);
  fixture.disk.capacityBytes++;
  expect(receive(fixture, sent)).toBe(true);
});

test("SnapshotReceiver gives up when the disk fails, and the member goes on", () => {
  const faults = [
    ["write", ".part", 1],
    ["sync", ".part", 0],
    ["rename", ".part", 0],
    ["sync-directory", SNAPSHOTS, 0],
    ["read", ".part", 2],
  ] as const;
  for (const [operation, pathIncludes, skip] of faults) {
    const fixture = newFixture();
    const sent = sentBy(20);
    fixture.deliver = () => {
      throw new Error("raft hears of it");
    };
    fixture.disk.inject({ operation, pathIncludes, skip, effect: { kind: "fail", code: "EIO" } });
    expect([operation, receive(fixture, sent)]).toEqual([operation, false]);
    expect([operation, files(fixture)]).toEqual([operation, ["db"]]);
    // The next attempt succeeds.
    fixture.deliver = () => true;
    expect(receive(fixture, sent, "2")).toBe(true);
  }
});

test("SnapshotReceiver does not accept damage, or another state than was announced", () => {
  const sent = sentBy(40);
  const { message } = sent;
  const refused = (change: Partial<SentSnapshot>): void => {
    const fixture = newFixture();
    fixture.deliver = () => {
      throw new Error("raft hears of it");
    };
    expect(receive(fixture, { ...sent, ...change })).toBe(false);
    expect(files(fixture)).toEqual(["db"]);
  };
  refused({ bytes: sent.bytes.subarray(0, 8192) });
  refused({ bytes: new Uint8Array(20_000).fill(7) });
  const { snapshot } = message;
  refused({ message: { ...message, snapshot: { ...snapshot, index: snapshot.index + 1 } } });
  refused({ message: { ...message, snapshot: { ...snapshot, term: 77 } } });
  const configuration = { voters: [77n], learners: [] };
  refused({ message: { ...message, snapshot: { ...snapshot, configuration } } });
  // Damages the tree: each page in turn is overwritten with the bytes of another one.
  const large = sentBy(400);
  const runs = storedRuns(large.bytes);
  expect(runs.length).toBeGreaterThan(1);
  for (const { at } of runs) {
    const bytes = large.bytes.slice().copyWithin(at, 4096, 8192);
    expect(receive(newFixture(), { ...large, bytes })).toBe(false);
  }
});

test("SnapshotReceiver corrects the members in a database of etcd by their message (etcd#19557)", () => {
  const fixture = newFixture();
  const { message, bytes } = sentBy(20);
  const configuration = { voters: [7n, 77n], learners: [] };
  const raftAttributes = { Value: '{"peerURLs":["http://new:1"],"isLearner":true}' };
  const members = { Children: { "4d": { Children: { raftAttributes } } } };
  const etcdStore = JSON.stringify({ Root: { Children: { "0": { Children: { members } } } } });
  const snapshot = { ...message.snapshot, configuration };
  const transfer = { id: "1", message: { ...message, snapshot }, sizeBytes: bytes.length };
  const sink = fixture.receiver.begin({ ...transfer, etcdStore })!;
  sink.write(bytes);
  let isAccepted = false;
  sink.finish((answer) => {
    isAccepted = answer;
  });
  fixture.settle();
  expect(isAccepted).toBe(true);
  const path = fixture.files.pathOf(message.snapshot.index);
  const image = DatabaseImage.open(fixture.disk, path) as DatabaseImage;
  expect(snapshotMetadataOf(image)).toEqual(snapshot);
  const found = storedMembersOf(image).members.find(({ id }) => id === 77n)!;
  expect(found.peerUrls).toEqual(["http://new:1"]);
  image.close();
});

test("SnapshotReceiver says no when the end is missing or too much comes", () => {
  const sent = sentBy(20);
  for (const length of [sent.bytes.length - 1, sent.bytes.length + 1]) {
    const fixture = newFixture();
    const sink = begin(fixture, sent)!;
    const bytes = new Uint8Array(length);
    bytes.set(sent.bytes.subarray(0, length));
    sink.write(bytes);
    let accepted: boolean | null = null;
    sink.finish((answer) => {
      accepted = answer;
    });
    fixture.settle();
    expect(accepted as boolean | null).toBe(false);
  }
});

test("SnapshotReceiver leaves nothing behind when the member stops, at any moment", () => {
  const sent = sentBy(20);
  for (let turns = 0; turns < 12; turns++) {
    const fixture = newFixture();
    fixture.disk.syncMode = "step";
    fixture.receive(sent);
    for (let i = 0; i < turns; i++) {
      if (!fixture.clock.runNext(fixture.clock.monotonicMs())) fixture.disk.step();
    }
    fixture.receiver.stop();
    fixture.settle();
    const taken = fixture.files.isTaken(21) ? ["0000000000000015.snap.db"] : [];
    expect(files(fixture)).toEqual([...taken, "db"]);
    expect(begin(fixture, sent, "2")).toBeNull();
  }
});

import { expect, test } from "bun:test";
import { decodePutRequest, encoded, ProtoWriter } from "../api/index.ts";
import { utf8, utf8Text } from "../base/bytes.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { ENTRY_MEMBERSHIP } from "../raft/index.ts";
import {
  CommandKind,
  decodeCommand,
  decodeMembershipEntry,
  type MemberChange,
} from "../state/machine/index.ts";
import { entryFromEtcd } from "./entry-from-etcd.ts";
import { EtcdLog, isEtcdLog } from "./etcd-log.ts";
import {
  decodeEtcdEntry,
  encodeEtcdEntry,
  encodeLogMetadata,
  encodeLogSnapshot,
  encodeLogState,
} from "./generated/messages.ts";
import { LogFileWriter, RecordType } from "./log-record.ts";
import { membershipToEtcd } from "./member-change.ts";
import { ETCD_LOG_BYTES } from "./testing/etcd-log-bytes.ts";

const FIRST = "0000000000000000-0000000000000000.wal";
const MEMBER = 0x8e9e05c52164694dn;

function diskWith(files: Readonly<Record<string, Uint8Array>>): FaultDisk {
  const disk = new FaultDisk();
  disk.makeDirectory("/wal");
  for (const [name, bytes] of Object.entries(files)) {
    const file = disk.open(`/wal/${name}`, { create: true });
    file.writeAt(bytes, 0, bytes.length, 0);
    file.close();
  }
  return disk;
}

function read(bytes: Uint8Array): EtcdLog {
  return new EtcdLog(diskWith({ [FIRST]: bytes }), "/wal");
}

/** Adds room behind the bytes, as on a real disk. */
function padded(bytes: Uint8Array): Uint8Array {
  const whole = new Uint8Array(bytes.length + 4096);
  whole.set(bytes);
  return whole;
}

test("a real log says whose it is and gives its entries as commands", () => {
  const disk = diskWith({ [FIRST]: padded(ETCD_LOG_BYTES), "0.tmp": new Uint8Array(100) });
  expect(isEtcdLog(disk, "/wal")).toBe(true);
  const log = new EtcdLog(disk, "/wal");
  expect(log.metadata).toEqual({ memberId: MEMBER, clusterId: 0xcdf818194e3a8c32n });
  expect(log.hardState).toEqual({ term: 2, vote: MEMBER, commit: 6 });
  expect([log.lastIndex, log.lastTerm, log.snapshot.index, log.termOf(1)]).toEqual([6, 2, 0, 1]);
  const entries = [...log.entries()].map((entry) => entryFromEtcd(entry, 1));
  expect(entries.map(({ index }) => index)).toEqual([1, 2, 3, 4, 5, 6]);
  expect(entries[0]!.kind).toBe(ENTRY_MEMBERSHIP);
  expect(decodeMembershipEntry(entries[0]!.data)!.member).toEqual({
    id: MEMBER,
    peerUrls: ["http://localhost:2380"],
    name: "default",
    clientUrls: [],
    isLearner: false,
  });
  expect(entries[1]!.data.length).toBe(0);
  const kinds = entries.slice(2).map(({ data }) => decodeCommand(data)!.kind);
  const { memberAttributesSet, clusterVersionSet, put, leaseGrant } = CommandKind;
  expect(kinds).toEqual([memberAttributesSet, clusterVersionSet, put, leaseGrant]);
  const { key, value } = decodePutRequest(decodeCommand(entries[4]!.data)!.request);
  expect([utf8Text(key), utf8Text(value)]).toEqual(["a", "1"]);
});

test("what this writes are etcd's own bytes", () => {
  const log = read(ETCD_LOG_BYTES);
  const writer = new LogFileWriter();
  writer.add(RecordType.metadata, encoded(encodeLogMetadata, log.metadata));
  writer.add(
    RecordType.snapshot,
    encoded(encodeLogSnapshot, { index: 0, term: 0, configuration: undefined }),
  );
  const [first, second] = [...log.entries()];
  writer.add(RecordType.entry, encoded(encodeEtcdEntry, first!));
  writer.add(RecordType.state, encoded(encodeLogState, { term: 1, vote: 0n, commit: 1 }));
  writer.add(RecordType.entry, encoded(encodeEtcdEntry, second!));
  const bytes = writer.take();
  expect(bytes).toEqual(ETCD_LOG_BYTES.slice(0, bytes.length));
  expect(bytes.length).toBeGreaterThan(200);
});

test("a log ends before a record that was cut short, and damage is refused", () => {
  const whole = padded(ETCD_LOG_BYTES);
  const last = ETCD_LOG_BYTES.length - 40;
  const cut = whole.slice();
  cut.fill(0, last + 8);
  expect(read(cut).tornEnd).toEndWith(`offset ${last}`);
  expect(read(cut).hardState.commit).toBe(5);
  const short = ETCD_LOG_BYTES.slice(0, -4);
  expect(read(short).tornEnd).toEndWith(`offset ${last}`);
  const lengthOnly = ETCD_LOG_BYTES.slice(0, last + 8);
  expect(read(lengthOnly).tornEnd).toEndWith(`offset ${last}`);
  const changed = whole.slice();
  changed[last + 20]! ^= 1;
  expect(() => read(changed)).toThrow(`corrupt at offset ${last}: crc mismatch`);
  const disk = diskWith({ [FIRST]: cut, "0000000000000001-0000000000000007.wal": whole });
  expect(() => new EtcdLog(disk, "/wal")).toThrow("crc mismatch");
  const gap = diskWith({ [FIRST]: whole, "0000000000000002-0000000000000007.wal": whole });
  expect(() => new EtcdLog(gap, "/wal")).toThrow("are missing");
});

test("the newest committed snapshot is where the entries begin, and a later write replaces", () => {
  const writer = new LogFileWriter();
  writer.add(RecordType.metadata, encoded(encodeLogMetadata, { memberId: 1n, clusterId: 2n }));
  const entry = (index: number, term: number): void => {
    writer.add(
      RecordType.entry,
      encoded(encodeEtcdEntry, { type: 0, term, index, data: new Uint8Array(0) }),
    );
  };
  const snapshot = (index: number): void => {
    const configuration = { voters: [1n], learners: [3n] };
    writer.add(RecordType.snapshot, encoded(encodeLogSnapshot, { index, term: 1, configuration }));
  };
  for (let index = 1; index <= 6; index++) entry(index, 1);
  writer.add(RecordType.state, encoded(encodeLogState, { term: 1, vote: 1n, commit: 3 }));
  snapshot(3);
  entry(5, 2);
  writer.add(RecordType.state, encoded(encodeLogState, { term: 2, vote: 1n, commit: 4 }));
  snapshot(5);
  const log = read(writer.take());
  expect(log.snapshot).toEqual({
    index: 3,
    term: 1,
    configuration: { voters: [1n], learners: [3n] },
  });
  expect([...log.entries()].map(({ index, term }) => [index, term])).toEqual([
    [4, 1],
    [5, 2],
  ]);
  expect([log.lastIndex, log.termOf(5), log.termOf(6)]).toEqual([5, 2, -1]);
});

test("entries that a leader's snapshot took the place of are gone, those after it count", () => {
  const writer = new LogFileWriter();
  writer.add(RecordType.metadata, encoded(encodeLogMetadata, { memberId: 1n, clusterId: 2n }));
  const entry = (index: number, term: number): void => {
    writer.add(
      RecordType.entry,
      encoded(encodeEtcdEntry, { type: 0, term, index, data: new Uint8Array(0) }),
    );
  };
  const state = (term: number, commit: number): void => {
    writer.add(RecordType.state, encoded(encodeLogState, { term, vote: 0n, commit }));
  };
  const logged = () => [...log.entries()].map(({ index, term }) => [index, term]);
  for (let index = 1; index <= 9; index++) entry(index, index < 4 ? 1 : 2);
  state(2, 3);
  const received = { index: 6, term: 3, configuration: { voters: [1n], learners: [] } };
  writer.add(RecordType.snapshot, encoded(encodeLogSnapshot, received));
  const before = writer.take();
  // The record alone does not count: the write that makes it valid was cut short.
  let log = read(before);
  expect([log.snapshot.index, log.lastIndex, log.termOf(9)]).toEqual([0, 9, 2]);
  expect(logged()).toHaveLength(9);
  state(3, 6);
  const replaced = Buffer.concat([before, writer.take()]);
  log = read(replaced);
  expect([log.snapshot.index, log.lastIndex, log.lastTerm, log.termOf(7)]).toEqual([6, 6, 3, -1]);
  expect(logged()).toEqual([]);
  entry(7, 3);
  state(3, 7);
  log = read(Buffer.concat([replaced, writer.take()]));
  expect([log.lastIndex, log.termOf(7)]).toEqual([7, 3]);
  expect(logged()).toEqual([[7, 3]]);
});

test("changes of members come back as they went", () => {
  const member = { id: 2n ** 63n + 5n, peerUrls: ["http://a:1"], name: "", clientUrls: [] };
  const changes: MemberChange[] = ["add-voter", "add-learner", "promote", "remove", "update"];
  for (const change of changes) {
    const isLearner = change === "add-learner";
    const entry = { change, member: { ...member, isLearner }, learnersMax: 1, origin: 0 };
    const data = membershipToEtcd({ ...entry, requestId: 0 });
    const back = decodeMembershipEntry(
      entryFromEtcd({ type: 1, term: 1, index: 1, data }, 1).data,
    )!;
    expect([back.change, back.member.id]).toEqual([change, member.id]);
    if (change !== "remove") expect(back.member).toEqual(entry.member);
  }
});

test("what cairn cannot apply as etcd does is refused by name", () => {
  const refused = (type: number, write: (writer: ProtoWriter) => void): string => {
    const writer = new ProtoWriter();
    write(writer);
    try {
      entryFromEtcd({ type, term: 1, index: 9, data: writer.finish() }, 1);
    } catch (error) {
      return (error as Error).message;
    }
    return "taken";
  };
  const nothing = new Uint8Array(0);
  const tag = (field: number): number => field * 8 + 2;
  expect(refused(0, (w) => w.bytesField(tag(9900), nothing))).toBe(
    "cannot convert etcd log entry 9: it contains a request of unknown type 9900",
  );
  const plain = new ProtoWriter();
  plain.stringField(tag(2), "secret");
  expect(refused(0, (w) => w.bytesField(tag(1100), plain.finish()))).toContain("etcd 3.4");
  expect(
    refused(0, (w) => {
      w.stringField(tag(2), "PUT");
      w.stringField(tag(3), "/1/foo");
    }),
  ).toContain("it changes /1/foo through etcd's v2 API");
  expect(
    refused(2, (w) => {
      w.bytesField(tag(2), nothing);
      w.bytesField(tag(2), nothing);
    }),
  ).toContain("2 members at once");
  expect(refused(0, (w) => w.bytesField(tag(4), utf8("\xff")))).toBe("taken");
});

test("files from before the newest snapshot are not read", () => {
  const writer = new LogFileWriter();
  const files: Record<string, Uint8Array> = {};
  const indexes = [1, 4, 7, 10];
  for (const [sequence, first] of indexes.entries()) {
    if (sequence > 0) writer.cut();
    writer.add(RecordType.metadata, encoded(encodeLogMetadata, { memberId: 1n, clusterId: 2n }));
    writer.add(RecordType.state, encoded(encodeLogState, { term: 1, vote: 1n, commit: first - 1 }));
    for (let index = first; index < first + 3; index++) {
      const entry = { type: 0, term: 1, index, data: new Uint8Array(0) };
      writer.add(RecordType.entry, encoded(encodeEtcdEntry, entry));
      if (index !== 8) continue;
      const snapshot = { index: 6, term: 1, configuration: undefined };
      writer.add(RecordType.snapshot, encoded(encodeLogSnapshot, snapshot));
    }
    writer.add(RecordType.state, encoded(encodeLogState, { term: 1, vote: 1n, commit: first + 2 }));
    const [a, b] = [sequence, first].map((value) => value.toString(16).padStart(16, "0"));
    files[`${a}-${b}.wal`] = writer.take();
  }
  const damaged = "0000000000000000-0000000000000001.wal";
  files[damaged] = files[damaged]!.map((byte) => byte ^ 0xff);
  const log = new EtcdLog(diskWith(files), "/wal");
  expect([log.snapshot.index, log.lastIndex, log.termOf(6)]).toEqual([6, 12, 1]);
  expect([...log.entries()].map(({ index }) => index)).toEqual([7, 8, 9, 10, 11, 12]);
});

test("an entry of etcd 3.7, which leaves zeros out, reads the same", () => {
  // Term 2, index 7, data: the cluster's version as a request of the present API.
  const data = new ProtoWriter();
  const version = new ProtoWriter();
  version.stringField(10, "3.7.0");
  data.bytesField(1300 * 8 + 2, version.finish());
  const entry = new ProtoWriter();
  for (const number of [16, 2, 24, 7]) entry.varint32(number);
  entry.bytesField(34, data.finish());
  const { term, index, data: command } = entryFromEtcd(decodeEtcdEntry(entry.finish()), 1);
  expect([term, index]).toEqual([2, 7]);
  const { kind, request } = decodeCommand(command)!;
  expect(kind).toBe(CommandKind.clusterVersionSet);
  expect(request).toEqual(version.finish());
});

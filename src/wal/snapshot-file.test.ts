import { expect, mock, spyOn, test } from "bun:test";
import { encodeCbor } from "../base/cbor.ts";
import { crc32c } from "../base/crc32c.ts";
import type { DiskError } from "../io/index.ts";
import { FaultDisk, PowerCut } from "../io/testing/fault-disk.ts";
import { FaultFile } from "../io/testing/fault-file.ts";
import { watchOpenFiles } from "../io/testing/open-files.ts";
import {
  newestSnapshotFile,
  purgeSnapshotFiles,
  type RaftSnapshot,
  readSnapshotFiles,
  saveSnapshotFile,
} from "./snapshot-file.ts";

const DIRECTORY = "/snap";

function newDisk(): FaultDisk {
  const disk = new FaultDisk();
  disk.makeDirectory(DIRECTORY);
  disk.syncDirectory("/");
  return disk;
}

function snapshot(index: number, term: number): RaftSnapshot {
  const configuration = { voters: [1n, 2n ** 64n - 1n], learners: [BigInt(index)] };
  return { index, term, memberId: 1n, clusterId: 2n ** 63n, configuration };
}

/** Saves it on a disk whose syncs end at once; the error or null. */
function save(disk: FaultDisk, saved: RaftSnapshot): DiskError | null {
  const ends: (DiskError | null)[] = [];
  saveSnapshotFile(disk, DIRECTORY, saved, (error) => ends.push(error));
  expect(ends.length).toBe(1);
  return ends[0]!;
}

function newest(disk: FaultDisk, indexMax = Number.MAX_SAFE_INTEGER) {
  return newestSnapshotFile(disk, DIRECTORY, ({ index }) => index <= indexMax);
}

test("the newest snapshot file counts, by term before index", () => {
  const disk = newDisk();
  expect(newest(disk)).toEqual({ snapshot: null, broken: [] });
  for (const [index, term] of [
    [100, 2],
    [90, 3],
    [2 ** 50, 3],
  ] as const) {
    expect(save(disk, snapshot(index, term))).toBeNull();
  }
  expect(newest(disk).snapshot).toEqual(snapshot(2 ** 50, 3));
  expect(newest(disk, 100).snapshot).toEqual(snapshot(90, 3));
  expect(readSnapshotFiles(disk, DIRECTORY).map(({ file }) => file)).toEqual([
    "0000000000000003-0004000000000000.snap",
    "0000000000000003-000000000000005a.snap",
    "0000000000000002-0000000000000064.snap",
  ]);
  const purged = purgeSnapshotFiles(disk, DIRECTORY, 2);
  expect(purged).toEqual(["0000000000000002-0000000000000064.snap"]);
  expect(disk.list(DIRECTORY).length).toBe(2);
});

test("a changed byte anywhere sets the file aside, and the one before it counts", () => {
  const name = "0000000000000001-0000000000000005.snap";
  const whole = newDisk();
  save(whole, snapshot(5, 1));
  const { length } = whole.contents(`${DIRECTORY}/${name}`);
  for (let at = 0; at < length; at++) {
    const disk = newDisk();
    save(disk, snapshot(4, 1));
    save(disk, snapshot(5, 1));
    disk.rot(`${DIRECTORY}/${name}`, at, 1 << (at % 8));
    expect(typeof readSnapshotFiles(disk, DIRECTORY)[0]!.content).toBe("string");
    const found = newest(disk);
    expect(found.snapshot).toEqual(snapshot(4, 1));
    expect(found.broken.map(({ file }) => file)).toEqual([name]);
    expect(disk.exists(`${DIRECTORY}/${name}.broken`)).toBe(true);
  }
});

test("a file of a newer version stays, and the one before it counts", () => {
  const disk = newDisk();
  save(disk, snapshot(4, 1));
  save(disk, snapshot(5, 1));
  const name = "0000000000000001-0000000000000005.snap";
  const file = disk.open(`${DIRECTORY}/${name}`);
  file.writeAt(Uint8Array.of(0x32), 0, 1, 3); // the letter 2
  file.writeAt(Uint8Array.of(2), 0, 1, 12);
  expect(newest(disk)).toEqual({ snapshot: snapshot(4, 1), broken: [] });
  expect(disk.list(DIRECTORY)).toContain(name);
  expect(readSnapshotFiles(disk, DIRECTORY)[0]!.content).toContain("newer version");
});

test("a power cut at any step leaves the old snapshot or the new one, and no leftovers after a start", () => {
  for (let cut = 1; cut <= 6; cut++) {
    for (let seed = 0; seed < 20; seed++) {
      const disk = newDisk();
      save(disk, snapshot(4, 1));
      disk.crashAfter = disk.operationCount + cut - 1;
      let isSaved = false;
      try {
        save(disk, snapshot(5, 1));
        isSaved = true;
      } catch (error) {
        expect(error).toBeInstanceOf(PowerCut);
      }
      disk.crash(seed);
      const found = newest(disk);
      expect(found.broken).toEqual([]);
      expect([4, 5]).toContain(found.snapshot!.index);
      if (isSaved) expect(found.snapshot!.index).toBe(5);
      expect(disk.list(DIRECTORY).every((name) => name.endsWith(".snap"))).toBe(true);
    }
  }
});

test.each(["open", "truncate", "write", "sync", "rename"] as const)(
  "a disk that fails at %p leaves the old snapshot and no leftovers",
  (operation) => {
    const disk = newDisk();
    save(disk, snapshot(4, 1));
    disk.inject({ operation, effect: { kind: "fail", code: "ENOSPC" } });
    expect(save(disk, snapshot(5, 1))?.code).toBe("ENOSPC");
    expect(disk.list(DIRECTORY)).toEqual(["0000000000000001-0000000000000004.snap"]);
    expect(save(disk, snapshot(5, 1))).toBeNull();
  },
);

const FIELDS = [5, 1, 1n, 2n, [1n], []];

/** Returns a file with this payload, and with other values in the given words of its header. */
function fileOf(payload = encodeCbor(FIELDS), words = {}) {
  const header = Object.assign(
    Uint32Array.of(0x314e5343, payload.length, crc32c(payload), 0),
    words,
  );
  return Buffer.concat([new Uint8Array(header.buffer), payload]);
}

test.each([
  ["invalid size of 15 bytes", new Uint8Array(15)],
  ["invalid size of 1048577 bytes", new Uint8Array(2 ** 20 + 1)],
  ["not a snapshot file", new Uint8Array(16)],
  ["not a snapshot file", new Uint8Array(2 ** 20)],
  ["not a snapshot file", fileOf(undefined, { 0: 0x324e5343, 2: 0, 3: 2 })],
  ["the recorded length differs from the file size", fileOf(undefined, { 1: 3 })],
  ["unknown flags", fileOf(undefined, { 3: 1 })],
  ["unknown flags", fileOf(undefined, { 3: 2 })],
  ["the checksum does not match", fileOf(undefined, { 2: 0 })],
  ["array of 1 items is truncated", fileOf(Uint8Array.of(0x81))],
  ...[7, FIELDS.with(4, [1n, "x"]), ...FIELDS.map((_, at) => FIELDS.with(at, "x"))].map((value) => [
    "unexpected content",
    fileOf(encodeCbor(value)),
  ]),
  ["the content belongs to another snapshot", fileOf(encodeCbor(FIELDS.with(0, 6)))],
])("a file is set aside with the reason %p", (reason, bytes) => {
  const disk = newDisk();
  const file = "0000000000000001-0000000000000005.snap";
  disk.open(`${DIRECTORY}/${file}`, { create: true }).writeAt(bytes, 0, bytes.length, 0);
  const openFiles = watchOpenFiles(disk);
  expect(newest(disk)).toEqual({ snapshot: null, broken: [{ file, reason }] });
  expect([readSnapshotFiles(disk, DIRECTORY), openFiles()]).toEqual([[], []]);
});

test("saving closes its file and reports the encoding, and a purge always keeps one file", () => {
  const disk = newDisk();
  const [openFiles, encoded] = [watchOpenFiles(disk), mock()];
  saveSnapshotFile(disk, DIRECTORY, snapshot(4, 1), () => {}, encoded);
  expect([openFiles(), encoded.mock.calls, purgeSnapshotFiles(disk, DIRECTORY, 0)]).toEqual([
    [],
    [[]],
    [],
  ]);
});

test("a file is written under a temporary name, and one that shrinks while it is read is not used", () => {
  const disk = newDisk();
  disk.syncMode = "step";
  saveSnapshotFile(disk, DIRECTORY, snapshot(4, 1), () => {});
  expect(disk.list(DIRECTORY)).toEqual(["0000000000000001-0000000000000004.snap.tmp"]);
  while (disk.step());
  using _sizes = spyOn(FaultFile.prototype, "sizeBytes").mockReturnValue(999);
  expect(readSnapshotFiles(disk, DIRECTORY)[0].content).toBe("truncated while being read");
});

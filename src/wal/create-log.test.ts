import { expect, spyOn, test } from "bun:test";
import { FaultDisk, PowerCut } from "../io/testing/fault-disk.ts";
import { logLockPath } from "./log-lock.ts";
import { WriteAheadLog } from "./write-ahead-log.ts";

const METADATA = { memberId: 1n, clusterId: 2n };
const BEGINNING = {
  entries: [{ term: 1, index: 1, kind: 0, data: Uint8Array.of(7) }],
  hardState: { term: 1, vote: 0n, commit: 1 },
};

function newVolume() {
  const disk = new FaultDisk();
  disk.makeDirectory("/wal/lost+found");
  disk.makeDirectory("/wal/.snapshot");
  disk.mountPoints.push("/wal");
  return { disk, directory: "/wal", segmentBytes: 4096 };
}

test("a power cut leaves a whole log on a mount point, or room for a new one", () => {
  const outcomes = new Set();
  for (let cut = 0, isDone = false; !isDone; cut++) {
    for (let seed = 0; seed < 8; seed++) {
      const options = newVolume();
      const { disk } = options;
      disk.crashAfter = disk.operationCount + cut;
      try {
        WriteAheadLog.create(options, METADATA, BEGINNING).close();
        isDone = true;
      } catch (error) {
        if (!(error instanceof PowerCut)) throw error;
      }
      disk.crash(seed);
      const hasLog = disk.list("/wal").some((name) => name.endsWith(".wal"));
      outcomes.add(hasLog);
      if (isDone) expect(hasLog).toBe(true);
      if (!hasLog) WriteAheadLog.create(options, METADATA, BEGINNING).close();
      const { recovered } = WriteAheadLog.open(options, 0);
      expect(recovered.entries).toHaveLength(1);
      expect(recovered.hardState).toEqual(BEGINNING.hardState);
      expect(disk.list("/")).toEqual(["wal"]);
      expect(disk.list("/wal")).toContain("lost+found");
    }
  }
  expect(outcomes.size).toBe(2);
});

test("a failure leaves a mount point as it was", () => {
  const options = newVolume();
  options.disk.inject({ operation: "preallocate", effect: { kind: "fail", code: "ENOSPC" } });
  expect(() => WriteAheadLog.create(options, METADATA)).toThrow("injected");
  expect(options.disk.list("/wal")).toEqual([".snapshot", "lost+found"]);
});

test("the error for a directory with other files names one of them and the remedy", () => {
  const options = newVolume();
  options.disk.open("/wal/notes.txt", { create: true }).close();
  expect(() => WriteAheadLog.create(options, METADATA)).toThrow(/notes\.txt.*subdirectory/);
});

test.each([
  ["a new directory", []],
  ["a directory with only the lock", ["/data"]],
  ["a mount point", []],
])("a log is created in %s, whose name is made durable if necessary", (place, parents) => {
  const disk = new FaultDisk();
  const directory = "/data/log";
  disk.makeDirectory(place === "a new directory" ? "/data" : directory);
  if (place === "a mount point") disk.mountPoints.push(directory);
  if (disk.exists(directory)) disk.open(logLockPath(directory), { create: true });
  const syncs = spyOn(disk, "syncDirectory");
  const create = () =>
    WriteAheadLog.create({ disk, directory, segmentBytes: 512 }, { memberId: 1n, clusterId: 2n });
  create();
  expect([syncs.mock.calls.flat(), logLockPath(directory)]).toEqual([
    [...parents, directory],
    "/data/log/lock",
  ]);
  expect(create).toThrow(expect.objectContaining({ operation: "create", code: "EEXIST" }));
});

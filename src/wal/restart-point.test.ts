import { expect, mock, spyOn, test } from "bun:test";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { EMPTY_BEGINNING, refuseFirstRelease, WriteAheadLog } from "./index.ts";
import { TestLog } from "./testing/test-log.ts";

test("a log that the first release refuses goes on, with its restart point in the directory", () => {
  const disk = new FaultDisk();
  const options = { disk, directory: "wal", segmentBytes: 1 << 20 };
  const log = WriteAheadLog.create(options, { memberId: 1n, clusterId: 2n }, EMPTY_BEGINNING);
  const data = Uint8Array.of(1, 2, 3);
  log.append([{ term: 1, index: 1, kind: 0, data }], { term: 1, vote: 1n, commit: 1 });
  log.close();
  expect(disk.isDirectory("wal/restart.point")).toBe(false);
  const opened = WriteAheadLog.open(options, 1);
  refuseFirstRelease(disk, "wal", "needs-cairn-0.2.0");
  refuseFirstRelease(disk, "wal", "needs-cairn-0.2.0");
  opened.log.append([{ term: 1, index: 2, kind: 0, data }], { term: 1, vote: 1n, commit: 2 });
  opened.log.close();
  expect(disk.list("wal/restart.point")).toEqual(["header", "needs-cairn-0.2.0"]);
  expect(WriteAheadLog.open(options, 1).recovered.entries.map(({ index }) => index)).toEqual([2]);
});

test.each([false, true])(
  "the refusal is synced once, on another thread if there is a callback (%p)",
  (hasCallback) => {
    const { disk } = new TestLog();
    const onSynced = mock();
    const syncs = spyOn(disk, "syncDirectory");
    const made = spyOn(disk, "makeDirectory");
    for (let i = 0; i < 2; i++)
      refuseFirstRelease(disk, "/member/wal", "note", hasCallback ? onSynced : undefined);
    expect([syncs.mock.calls, onSynced.mock.calls]).toEqual([
      [["/member/wal"]],
      hasCallback ? [[null]] : [],
    ]);
    expect(made.mock.lastCall[1]).toEqual({ withoutSync: true });
  },
);

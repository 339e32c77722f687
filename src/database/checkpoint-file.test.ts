import { describe, expect, mock, spyOn, test } from "bun:test";
import { utf8, utf8Text } from "../base/bytes.ts";
import { FaultDisk } from "../io/testing/fault-disk.ts";
import { watchOpenFiles } from "../io/testing/open-files.ts";
import { CheckpointFile } from "./checkpoint-file.ts";

test("a checkpoint is written from one buffer, so that it leaves no garbage of its own size", () => {
  const buffers = new Set();
  const file = { truncate() {}, writeAt: (bytes) => buffers.add(bytes.buffer) };
  const checkpoint = CheckpointFile.create({ open: () => file }, "index");
  const block = new Uint8Array(1 << 16);
  for (let i = 0; i < 64; i++) checkpoint.write(block);
  expect([checkpoint.sizeBytes, buffers.size]).toEqual([64 * block.length, 1]);
});

/** Returns a disk with the durable checkpoint "old". */
function withCheckpoint(path = "snap/index") {
  const disk = new FaultDisk();
  const openFiles = watchOpenFiles(disk);
  disk.makeDirectory("snap");
  const first = CheckpointFile.create(disk, path);
  first.write(utf8("old"));
  expect(first.finishNow()).toBeNull();
  disk.crash(1);
  return { disk, path, openFiles, text: () => utf8Text(disk.contents(path)) };
}

function finishLater(checkpoint, isSynced) {
  const done = mock();
  checkpoint.finish(done, isSynced);
  expect(done).toHaveBeenCalledTimes(1);
  return done.mock.lastCall[0];
}

const create = (disk, path) => CheckpointFile.create(disk, path);
const extend = (disk, path) => CheckpointFile.append(disk, path, 3);
const finishNow = (checkpoint) => checkpoint.finishNow();
const finishUnsynced = (checkpoint) => finishLater(checkpoint, false);
const REPLACING = ["write", "sync", "rename", "sync-directory"];

describe.each([
  ["a new checkpoint", create, finishLater, REPLACING, "new text"],
  ["a new checkpoint at a stop", create, finishNow, REPLACING, "new text"],
  ["a new checkpoint that need not be synced", create, finishUnsynced, REPLACING, "new text"],
  ["an addition", extend, finishLater, ["write", "sync"], "oldnew text"],
  ["an addition at a stop", extend, finishNow, ["write", "sync"], "oldnew text"],
  ["an addition that need not be synced", extend, finishUnsynced, ["write"], "oldnew text"],
])("%s", (_, begin, finish, steps, expected) => {
  test.each([
    ["snap/index", "snap"],
    ["index", "."],
  ])(`is written to %s by ${steps}`, (path, directory) => {
    const { disk, openFiles, text } = withCheckpoint(path);
    const checkpoint = begin(disk, path);
    disk.refuse = mock(() => null);
    for (const part of ["ne", "w", " text"]) checkpoint.write(utf8(part));
    expect([finish(checkpoint), text(), checkpoint.sizeBytes, openFiles()]).toEqual([
      null,
      expected,
      expected.length,
      [],
    ]);
    expect(disk.refuse.mock.calls).toEqual(
      steps.map((step) => [step, step === "sync-directory" ? directory : expect.any(String)]),
    );
  });

  test.each(steps)("leaves one whole file if the %s fails", (operation) => {
    const { disk, path, openFiles, text } = withCheckpoint();
    const checkpoint = begin(disk, path);
    disk.inject({ operation, effect: { kind: "fail", code: "ENOSPC" } });
    checkpoint.write(utf8("new text"));
    expect([finish(checkpoint).code, disk.list("snap"), openFiles()]).toEqual([
      "ENOSPC",
      ["index"],
      [],
    ]);
    expect(text()).toBe(operation === "sync-directory" ? expected : "old");
  });
});

test("a failed write is not forgotten when a later one could succeed", () => {
  const { disk, path, text } = withCheckpoint();
  const checkpoint = create(disk, path);
  disk.inject({ operation: "write", effect: { kind: "fail", code: "EIO" } });
  for (const length of [1 << 20, 1]) checkpoint.write(new Uint8Array(length));
  expect([checkpoint.finishNow().code, text()]).toEqual(["EIO", "old"]);
});

test("an addition needs the bytes before it, and replaces those behind it", () => {
  const { disk, path, openFiles, text } = withCheckpoint();
  expect([extend(disk, "missing"), CheckpointFile.append(disk, path, 4)]).toEqual([null, null]);
  CheckpointFile.append(disk, path, 2).finishNow();
  expect([text(), openFiles()]).toEqual(["ol", []]);
});

test("a reader takes an error of the disk for the end of the file", () => {
  const { disk, path, openFiles } = withCheckpoint();
  const reader = CheckpointFile.open(disk, path);
  const read = () => reader.readAt(new Uint8Array(9), 0, 9, 1);
  disk.inject({ operation: "read", skip: 1, effect: { kind: "fail", code: "EIO" } });
  expect([read(), read()]).toEqual([2, 0]);
  reader.close();
  expect([CheckpointFile.open(disk, "missing"), openFiles()]).toEqual([undefined, []]);
});

test("reading a checkpoint needs no write access", () => {
  const disk = new FaultDisk();
  CheckpointFile.create(disk, "index").finishNow();
  const open = spyOn(disk, "open");
  CheckpointFile.open(disk, "index");
  expect(open.mock.calls).toEqual([["index", { readOnly: true }]]);
});

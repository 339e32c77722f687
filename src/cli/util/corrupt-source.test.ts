// No command that copies a database may succeed if a member could not start from the copy.
import { afterAll, expect, spyOn, test } from "bun:test";
import { createHash } from "node:crypto";
import { utf8 } from "../../base/bytes.ts";
import { editUnnoticed, storedRuns } from "../../bbolt/testing/edit-pages.ts";
import { DatabaseImage } from "../../database/index.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { Store } from "../../mvcc/index.ts";
import { WriteAheadLog } from "../../wal/index.ts";
import { runUtility } from "./run-utility.ts";

const DATABASE = "/data/member/snap/db";
const COMMANDS = [
  ["backup", "--data-dir=/data", "--backup-dir=/copy"],
  ["export", "--data-dir=/data", "/copy"],
  ["defrag", "--data-dir=/data"],
  ["snapshot", "restore", "/snapshot.db", "--data-dir=/copy"],
];

// Segments of the real size would take most of the time.
const { create } = WriteAheadLog;
const smallLogs = spyOn(WriteAheadLog, "create").mockImplementation((options, ...rest) =>
  create({ ...options, segmentBytes: 4096 }, ...rest),
);
afterAll(() => smallLogs.mockRestore());

async function run(disk, ...args) {
  let text = "";
  const output = { write: (data) => (text += data) };
  const io = { stdin: new Blob([]).stream(), stdout: output, stderr: output };
  const code = await runUtility(args, {}, io, disk);
  return code === 0 ? "ok" : text;
}

function write(disk, path, bytes) {
  const file = disk.open(path, { create: true });
  file.writeAt(bytes, 0, bytes.length, 0);
  file.close();
}

/** Returns a disk with a member's directory and a snapshot, after `change` has edited their database. */
async function diskWith(change) {
  const disk = new FaultDisk();
  const database = openTestDatabase(disk, "/first.db");
  const store = Store.open({ database, onChanges() {} });
  for (let n = 0; n < 40; n++) {
    const transaction = store.beginTransaction();
    transaction.put(utf8(`key-${n}`), utf8(`balance-${n}=1000`.padEnd(500)), 0n);
    transaction.end();
  }
  database.commitNow();
  database.close();
  const restore = ["snapshot", "restore", "/first.db", "--skip-hash-check", "--data-dir=/data"];
  expect(await run(disk, ...restore, "--bump-revision=0")).toBe("ok");
  const content = Buffer.from(disk.contents(DATABASE));
  change(content);
  write(disk, DATABASE, content);
  const digest = createHash("sha256").update(content).digest();
  write(disk, "/snapshot.db", Buffer.concat([content, digest]));
  return disk;
}

function flipBit(content) {
  content[content.indexOf("balance-20=") + 11] ^= 8;
}

function replaceByOtherVersion(content) {
  const other = Buffer.from(content);
  editUnnoticed(other, () => flipBit(other));
  const { at, bytes } = storedRuns(other).find((each) => each.bytes.includes("balance-20="));
  content.set(bytes, at);
}

test.each([
  ["does not match its checksum", flipBit],
  ["is not the version that was last written", replaceByOtherVersion],
])("no copy is left behind if a page %s", async (reason, change) => {
  for (const command of COMMANDS) {
    const disk = await diskWith(change);
    expect(await run(disk, ...command)).toContain(reason);
    for (const path of ["/copy", `${DATABASE}.tmp`]) {
      expect([command, disk.exists(path)]).toEqual([command, false]);
    }
  }
});

test("a failed backup removes only what it has created", async () => {
  const disk = await diskWith(flipBit);
  disk.makeDirectory("/wal");
  write(disk, "/wal/.notes", utf8("mine"));
  expect(await run(disk, ...COMMANDS[0], "--backup-wal-dir=/wal")).toContain("checksum");
  expect(disk.list("/wal")).toEqual([".notes"]);
});

test("a backup fails if the log is corrupt", async () => {
  const disk = await diskWith(() => {});
  const segment = disk.list("/data/member/wal").find((name) => name.endsWith(".wal"));
  disk.rot(`/data/member/wal/${segment}`, 20, 1);
  expect(await run(disk, ...COMMANDS[0])).toContain("no member could start from the copy");
});

test("both meta pages of a restored or defragmented file have its final state", async () => {
  const disk = await diskWith(() => {});
  for (let round = 0; round < 2; round++) {
    for (const at of [0, 4096]) {
      write(disk, "/lost-meta.db", disk.contents(DATABASE).fill(0, at, at + 4096));
      expect(DatabaseImage.open(disk, "/lost-meta.db")).toMatchObject({ appliedIndex: 1 });
    }
    expect(await run(disk, "defrag", "--data-dir=/data")).toBe("ok");
  }
});

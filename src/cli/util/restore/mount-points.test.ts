import { afterAll, expect, spyOn, test } from "bun:test";
import { openTestDatabase } from "../../../database/testing/open-test-database.ts";
import { FaultDisk } from "../../../io/testing/fault-disk.ts";
import { verifyLog, WriteAheadLog } from "../../../wal/index.ts";
import { runUtility } from "../run-utility.ts";

const RESTORE = ["snapshot", "restore", "/snapshot.db", "--skip-hash-check", "--data-dir=/data"];

// Segments of the real size would take most of the time.
const { create } = WriteAheadLog;
const smallLogs = spyOn(WriteAheadLog, "create").mockImplementation((options, ...rest) =>
  create({ ...options, segmentBytes: 4096 }, ...rest),
);
afterAll(() => smallLogs.mockRestore());

function newDisk(mountPoints) {
  const disk = new FaultDisk();
  const database = openTestDatabase(disk, "/snapshot.db");
  database.commitNow();
  database.close();
  for (const path of mountPoints) disk.makeDirectory(`${path}/lost+found`);
  disk.mountPoints.push(...mountPoints);
  return disk;
}

async function run(disk, ...args) {
  let text = "";
  const output = { write: (data) => (text += data) };
  const io = { stdin: new Blob([]).stream(), stdout: output, stderr: output };
  const code = await runUtility(args, {}, io, disk);
  return code === 0 ? "ok" : text;
}

test.each([
  [["/data", "/wal"], "/wal"],
  [["/data/member"], "/data/member/wal"],
  [["/data/member/wal"], "/data/member/wal"],
])("a restore fills the mount points %j, or leaves them empty", async (mountPoints, wal) => {
  const disk = newDisk(mountPoints);
  const args = wal === "/wal" ? [...RESTORE, "--wal-dir=/wal"] : RESTORE;
  disk.inject({
    operation: "write",
    pathIncludes: `${wal}/`,
    effect: { kind: "fail", code: "EIO" },
  });
  expect(await run(disk, ...args)).toContain("injected failure");
  for (const path of mountPoints) expect(disk.list(path)).toEqual(["lost+found"]);
  expect(await run(disk, ...args)).toBe("ok");
  expect(disk.exists("/data/member/snap/db")).toBe(true);
  expect(disk.exists("/data/restore.unfinished")).toBe(false);
  expect(verifyLog(disk, wal).verdict).not.toBe("damaged");
  expect(await run(disk, ...args)).toContain("not empty");
});

test("a backup and an export fill mount points", async () => {
  const disk = newDisk(["/copy", "/copy-wal", "/export"]);
  expect(await run(disk, ...RESTORE)).toBe("ok");
  const target = ["--backup-dir=/copy", "--backup-wal-dir=/copy-wal"];
  expect(await run(disk, "backup", "--data-dir=/data", ...target)).toBe("ok");
  expect(verifyLog(disk, "/copy-wal").verdict).not.toBe("damaged");
  expect(await run(disk, "export", "--data-dir=/data", "/export")).toBe("ok");
});

test("an export asks for the member's --wal-dir", async () => {
  const disk = newDisk([]);
  expect(await run(disk, ...RESTORE, "--wal-dir=/wal")).toBe("ok");
  const args = ["export", "--data-dir=/data", "/export"];
  expect(await run(disk, ...args)).toContain("if the member has --wal-dir, pass it");
  expect(await run(disk, ...args, "--wal-dir=/wal")).toBe("ok");
});

test.each(["/copy/member/snap", "/copy-wal"])("a backup spares the files in %s", async (path) => {
  const disk = newDisk([]);
  expect(await run(disk, ...RESTORE)).toBe("ok");
  disk.makeDirectory(path);
  disk.open(`${path}/other`, { create: true }).close();
  const target = ["--backup-dir=/copy", "--backup-wal-dir=/copy-wal"];
  expect(await run(disk, "backup", "--data-dir=/data", ...target)).toContain(
    `expected "${path}" to be empty`,
  );
  expect(disk.list(path)).toEqual(["other"]);
});

test.each(["/data/member", "/wal"])(
  "a restore spares the files that another one has created in %s since its first check",
  async (path) => {
    const disk = newDisk([]);
    const open = disk.open.bind(disk);
    disk.open = (name, options) => {
      if (name === "/data/restore.unfinished") {
        disk.makeDirectory(path);
        open(`${path}/other`, { create: true }).close();
      }
      return open(name, options);
    };
    expect(await run(disk, ...RESTORE, "--wal-dir=/wal")).toContain(`"${path}" already exists`);
    expect(disk.list(path)).toEqual(["other"]);
  },
);

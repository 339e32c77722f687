import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { needs } from "../../../test/support/marks.ts";
import { BunDisk } from "../../io/bun/index.ts";
import { DiskError, silentLogger, withMethods } from "../../io/index.ts";
import { prepareDataDirectory } from "./data-directory.ts";

const scratch = mkdtempSync(join(tmpdir(), "cairn-data-"));
afterAll(() => rmSync(scratch, { recursive: true }));

/** Returns a directory with these files. */
function directoryOf(...files: string[]): string {
  const directory = mkdtempSync(join(scratch, "d"));
  for (const file of files) {
    mkdirSync(dirname(join(directory, file)), { recursive: true });
    writeFileSync(join(directory, file), "");
  }
  return directory;
}

needs("POSIX").test("a path below a file is refused in etcd's words", () => {
  expect(prepareDataDirectory(new BunDisk(), "/dev/null/x", silentLogger, "new")?.message).toBe(
    "cannot access data directory: mkdir /dev/null/x: not a directory",
  );
});

test("only a forbidden directory without data may be the mount point of a missing volume", () => {
  const open = (path) => {
    throw new DiskError("open", path, "EACCES", "permission denied");
  };
  const messageOf = (directory) =>
    prepareDataDirectory(withMethods(new BunDisk(), { open }), directory, silentLogger, "new")
      ?.message;
  expect(messageOf(directoryOf())).toEndWith("not mounted yet, mount it first");
  expect(messageOf(directoryOf("member/snap/db"))).toEndWith("permission denied");
});

test.each([
  ["snap/db", "contains files that belong in a subdirectory named member"],
  ["old.etcd/member/snap/db", "contains no member data, but DIRECTORY/old.etcd does"],
  ["member/member/snap/db", "contains no member data, but DIRECTORY/member does"],
])("data that were copied to %s are no reason to start empty", (file, why) => {
  const directory = directoryOf(file);
  const before = readdirSync(directory);
  const message = prepareDataDirectory(new BunDisk(), directory, silentLogger, "new")?.message;
  expect(message?.replaceAll(directory, "DIRECTORY")).toContain(`DIRECTORY ${why}`);
  expect(readdirSync(directory)).toEqual(before);
});

test("no member starts on the directory of a restore that was killed", () => {
  const problem = prepareDataDirectory(
    new BunDisk(),
    directoryOf("restore.unfinished"),
    silentLogger,
    "new",
  );
  expect(problem?.message).toContain("is running or was interrupted");
});

test("the directory named member is no data directory", () => {
  const directory = directoryOf("member/snap/db");
  expect(
    prepareDataDirectory(new BunDisk(), join(directory, "member"), silentLogger, "new")?.message,
  ).toBe(`${directory}/member is inside the data directory ${directory}; use ${directory} instead`);
});

test.each([
  [[]],
  [["member/snap/db", "old.etcd/member/snap/db"]],
  [["member/wal/0.wal", "snap/db"]],
  [["a.etcd/member/snap/db", "b.etcd/member/snap/db"]],
  [["restored-copy/member/snap/db"]],
  [["lost+found/x"]],
])("a directory with %j is taken", (files) => {
  expect(
    prepareDataDirectory(new BunDisk(), directoryOf(...files), silentLogger, "new"),
  ).toBeNull();
});

test("a member that joins again may have its old data beside", () => {
  const directory = directoryOf("old/member/snap/db");
  expect(prepareDataDirectory(new BunDisk(), directory, silentLogger, "existing")).toBeNull();
});

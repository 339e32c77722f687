import { afterAll, expect, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { BunDisk } from "../../io/bun/index.ts";
import { EssentialFiles } from "./essential-files.ts";
import { LogLockWatch } from "./log-lock-watch.ts";
import { isRemoved } from "./removal.ts";
import { UnattendedFiles } from "./unattended-files.ts";

const work = fs.mkdtempSync(`${tmpdir()}/cairn-essential-`);
afterAll(() => fs.rmSync(work, { recursive: true }));

function member() {
  const directory = fs.mkdtempSync(`${work}/member-`);
  const [database, other, log] = ["db", "other", "log"].map((name) => `${directory}/${name}`);
  for (const path of [database, other, log]) fs.writeFileSync(path, "");
  const files = new EssentialFiles([database], () => {
    throw new Error("replaced");
  });
  files.accept();
  const disk = new BunDisk({ observer: Object.assign(files, { beforeWrite() {} }) });
  return { directory, database, other, log, files, disk };
}

test("no log is released after another program has replaced the database", async () => {
  const { database, other, log, files, disk } = member();
  fs.renameSync(other, database);
  expect(() => disk.remove(log)).toThrow("replaced");
  expect(fs.existsSync(log)).toBe(true);
  await expect(files.checkInBackground()).rejects.toThrow("replaced");
});

test("the member itself may replace its database and move its directory", async () => {
  const { directory, database, other, files, disk } = member();
  const check = files.checkInBackground();
  disk.rename(other, database);
  await check;
  disk.rename(directory, `${directory}.aside`);
  disk.makeDirectory(directory);
  expect(disk.list(directory)).toEqual([]);
});

test("nothing is created in a store that is being removed", async () => {
  const { directory, database, files, disk } = member();
  expect(await files.checkInBackground()).toBeNull();
  fs.rmSync(database);
  expect(await files.checkInBackground()).toBe(database);
  expect(() => disk.open(`${directory}/new`, { create: true })).toThrow("has removed");
  expect(() => disk.makeDirectory(`${directory}/new`)).toThrow("has removed");
  expect(disk.list(directory)).toEqual(["log", "other"]);
});

test.each([
  ["chmod 640 db && ln db link", true],
  ["touch db", true],
  ["cp other db", false],
  ["touch -t 202001010000 db", true],
  ["touch -m -t 202001010000 other && cp -p other db", false],
])("after `%s`, the store is the same: %p", async (command, isSame) => {
  const { directory, database, log, disk } = member();
  fs.utimesSync(database, 1, 1);
  const watch = new LogLockWatch(database);
  expect(Bun.spawnSync(["sh", "-c", command], { cwd: directory }).success).toBe(true);
  expect([await watch.isUnchangedInBackground(), watch.isUnchanged()]).toEqual([isSame, isSame]);
  if (isSame) disk.remove(log);
});

test.each([
  // Unlike a mode, a loop of links also stops root.
  ["cannot be examined", (path) => fs.symlinkSync(path, path), false],
  ["has become a file", (path) => fs.writeFileSync(path, ""), true],
])("a store whose directory %s", async (_, replace, isGone) => {
  const { directory, database, files } = member();
  const watch = new LogLockWatch(database);
  fs.renameSync(directory, `${directory}.away`);
  replace(directory);
  expect([
    isRemoved(database),
    files.isAnyRemoved(),
    (await files.checkInBackground()) !== null,
    !watch.isUnchanged(),
    !(await watch.isUnchangedInBackground()),
  ]).toEqual(Array(5).fill(isGone));
});

test("a member without a program gives up files that it cannot examine", () => {
  const { directory } = member();
  const files = new UnattendedFiles(() => {
    throw new Error("changed");
  });
  files.watch([directory]);
  fs.renameSync(directory, `${directory}.away`);
  fs.symlinkSync(directory, directory);
  expect(() => files.check()).toThrow("changed");
  expect(() => files.watch([directory])).toThrow("changed");
});

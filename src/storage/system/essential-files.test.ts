import { afterAll, expect, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { BunDisk } from "../../io/bun/index.ts";
import { EssentialFiles } from "./essential-files.ts";
import { LogLockWatch } from "./log-lock-watch.ts";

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

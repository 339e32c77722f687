import { afterAll, expect, setSystemTime, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BunDisk } from "../../io/bun/index.ts";
import { UnattendedFiles } from "./unattended-files.ts";

const work = mkdtempSync(join(tmpdir(), "cairn-unattended-"));
afterAll(() => rmSync(work, { recursive: true }));

function member() {
  const directory = mkdtempSync(join(work, "member-"));
  const files = new UnattendedFiles((path) => {
    throw new Error(`changed: ${path}`);
  });
  const path = join(directory, "db");
  const disk = new BunDisk({ observer: files });
  const file = disk.open(path, { create: true });
  return {
    directory,
    files,
    path,
    disk,
    file,
    write: () => file.writeAt(new Uint8Array(9), 0, 9, 0),
  };
}

test("a member without programs may change its files, but stops when somebody else has", () => {
  const { directory, files, path, disk, file, write } = member();
  files.watch([directory]);
  write();
  file.truncate(4);
  disk.rename(path, `${path}.moved`);
  disk.rename(`${path}.moved`, path);
  files.check();
  rmSync(path);
  expect(write).toThrow("changed");
  expect(() => files.check()).toThrow("changed");
  files.unwatch();
  write();
  file.close();
});

test("a change counts even if it precedes the end of the program", () => {
  setSystemTime(Date.now() - 60_000);
  const { directory, files, path, file } = member();
  setSystemTime();
  writeFileSync(path, "backup");
  expect(() => files.watch([directory])).toThrow("changed");
  file.close();
});

// The macOS class runs here with stand-ins for the C library, so these tests need no Mac.

import { afterAll, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemError } from "./platform-files.ts";
import { MacosFiles, PosixFiles } from "./posix-files.ts";

const F_FULLFSYNC = 51;
const directory = fs.mkdtempSync(join(tmpdir(), "cairn-posix-"));
const descriptor = fs.openSync(join(directory, "file"), "w");
afterAll(() => {
  fs.closeSync(descriptor);
  fs.rmSync(directory, { recursive: true });
});

/** Returns a C library whose calls all end with the error `code`, and the fcntl commands it got. */
function library(code) {
  const commands = [];
  const result = () => (code === null ? null : systemError(code, code));
  const fcntl = (_descriptor, command) => {
    commands.push(command);
    return result();
  };
  return { commands, calls: () => ({ flock: result, fcntl }) };
}

const sync = (files) => new Promise((done) => files.sync(descriptor, done));

test.each([PosixFiles, MacosFiles])("only a held lock makes tryLock return false", (Files) => {
  expect(new Files(library(null).calls).tryLock(descriptor)).toBe(true);
  expect(new Files(library("EAGAIN").calls).tryLock(descriptor)).toBe(false);
  expect(() => new Files(library("ENOLCK").calls).tryLock(descriptor)).toThrow("ENOLCK");
});

test("every kind of sync on macOS empties the cache of the drive", async () => {
  const { calls, commands } = library(null);
  const files = new MacosFiles(calls);
  expect(await sync(files)).toBeNull();
  files.syncNow(descriptor);
  files.syncDirectory(directory);
  await files.syncDirectoryAsync(directory);
  expect(commands).toEqual([F_FULLFSYNC, F_FULLFSYNC, F_FULLFSYNC, F_FULLFSYNC]);
});

test("a failed F_FULLFSYNC is reported and not hidden by an fsync", async () => {
  const files = new MacosFiles(library("EIO").calls);
  expect(await sync(files)).toMatchObject({ code: "EIO" });
  expect(() => files.syncNow(descriptor)).toThrow("EIO");
  expect(() => files.syncDirectory(directory)).toThrow("EIO");
});

test("a file system without F_FULLFSYNC gets an fsync", () => {
  using fsync = spyOn(fs, "fsyncSync");
  new MacosFiles(library("ENOTSUP").calls).syncNow(descriptor);
  expect(fsync.mock.calls).toEqual([[descriptor]]);
});

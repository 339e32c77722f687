import { expect, test } from "bun:test";
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { checkSettings } from "./member-settings.ts";

test.each([
  [{ dataDir: undefined }],
  [{ archive: undefined }],
  [{ flags: { "data-dir": "" } }],
  [{ flags: { archive: "" } }],
])("%p does not silently start a member in memory", (settings) => {
  expect(() => checkSettings(settings)).toThrow("to keep the data only in memory, omit it");
});

test.each([
  [{}],
  [{ flags: { name: "" } }],
  [{ dataDir: undefined, flags: { "in-memory": true } }],
  [{ dataDir: "data", archive: undefined }],
  [{ dataDir: undefined, archive: "file:///archive" }],
  [{ dataDir: undefined, flags: { "data-dir": "data" } }],
  [{ dataDir: undefined, flags: { archive: "file:///archive" } }],
  [{ dataDir: undefined, flags: { "config-file": "cairn.yaml" } }],
])("%p says where the data is kept", (settings) => {
  expect(() => checkSettings(settings)).not.toThrow();
});

test("a URL as dataDir is refused if a store exists at that relative path", () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "cairn-settings-"));
  const before = process.cwd();
  process.chdir(directory.path);
  try {
    const dataDir = "file:///data";
    expect(checkSettings({ dataDir }).dataDir).toBe("/data");
    const path = resolve(dataDir);
    mkdirSync(join(path, "member/snap"), { recursive: true });
    writeFileSync(join(path, "member/snap/db"), "");
    expect(() => checkSettings({ dataDir })).toThrow(`its data is in ${path}; pass that path`);
    expect(checkSettings({ dataDir: path }).dataDir).toBe(path);
  } finally {
    process.chdir(before);
  }
});

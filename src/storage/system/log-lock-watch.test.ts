import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LogLockWatch } from "./log-lock-watch.ts";

test("setting the lock's times is not a replacement, but writing over it is", () => {
  const directory = mkdtempSync(join(tmpdir(), "cairn-log-lock-"));
  const path = join(directory, "lock");
  writeFileSync(path, "");
  const watch = new LogLockWatch(path);
  utimesSync(path, 1000, 1000);
  expect(watch.isUnchanged()).toBe(true);
  writeFileSync(path, "copy");
  expect(watch.isUnchanged()).toBe(false);
  rmSync(directory, { recursive: true });
});

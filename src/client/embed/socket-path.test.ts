import { afterAll, expect, test } from "bun:test";
import { chmodSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { socketPathOf } from "./socket-path.ts";

const temporary = mkdtempSync(join(tmpdir(), "cairn-sockets-"));
afterAll(() => rmSync(temporary, { recursive: true }));

test("sockets are only in a directory that no other user can enter", () => {
  const parent = dirname(socketPathOf("/store", temporary));
  expect(statSync(parent).mode & 0o777).toBe(0o700);
  chmodSync(parent, 0o755);
  expect(() => socketPathOf("/store", temporary)).toThrow("can enter");
});

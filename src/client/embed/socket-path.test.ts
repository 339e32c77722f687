import { afterAll, expect, test } from "bun:test";
import { chmodSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { hasSocket, prepareSocket, socketPathsOf } from "./socket-path.ts";

// The temporary directory of macOS is too long for some of these sockets.
const work = mkdtempSync("/tmp/cairn-sockets-");
afterAll(() => rmSync(work, { recursive: true }));

test("sockets are only in a directory that no other user can enter", () => {
  const paths = socketPathsOf("/store", "identity", [work]);
  const path = prepareSocket(paths);
  expect(statSync(dirname(path)).mode & 0o777).toBe(0o700);
  writeFileSync(`${path}.control`, "");
  expect(hasSocket(path)).toBe(true);
  chmodSync(dirname(path), 0o755);
  expect(hasSocket(path)).toBe(false);
  expect(() => prepareSocket(paths)).toThrow("can enter");
});

test("without a usable temporary directory, the socket is in the store if its path allows that", () => {
  const unusable = ["/dev/null", join(work, "long".repeat(30))];
  const find = (store) => prepareSocket(socketPathsOf(store, "identity", unusable));
  expect(find(work)).toBe(join(work, ".sockets/member"));
  chmodSync(join(work, ".sockets"), 0o2770);
  expect(find(work)).toBe(join(work, ".sockets/member"));
  expect(find(unusable[1])).toBeNull();
});

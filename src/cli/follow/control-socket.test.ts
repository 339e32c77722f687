import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { askFollower, openControlSocket } from "./control-socket.ts";

test("a follower that is still copying etcd's data is not reported as missing", async () => {
  const directory = mkdtempSync(`${tmpdir()}/follow-`);
  mkdirSync(`${directory}/member`);
  const control = openControlSocket(directory, () => null);
  try {
    expect(await askFollower(directory, "status", () => {})).toContain("has not caught up");
  } finally {
    control.stop();
    rmSync(directory, { recursive: true });
  }
});

test("a command after the cutover does not advise following etcd again", async () => {
  const directory = mkdtempSync(`${tmpdir()}/follow-`);
  mkdirSync(`${directory}/member`);
  writeFileSync(`${directory}/member/cut-over`, "");
  const problem = await askFollower(directory, "cutover", () => {});
  rmSync(directory, { recursive: true });
  expect(problem).toContain("has already left etcd");
});

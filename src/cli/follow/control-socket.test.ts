import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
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

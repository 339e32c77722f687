import { afterAll, expect, test } from "bun:test";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { MemberProcess } from "../member-process.ts";
import { newDirectory, removeServerDirectories } from "../server-process.ts";
import { keepLogs } from "./member-logs.ts";

const original = process.env.CAIRN_TEST_LOGS ?? "";
afterAll(() => {
  process.env.CAIRN_TEST_LOGS = original;
  removeServerDirectories();
});

test("the log of a restarted member can be kept after its directory was removed", async () => {
  const [directory, held, target] = [newDirectory(), newDirectory(), newDirectory()];
  process.env.CAIRN_TEST_LOGS = held;
  for (const start of ["1", "2"]) {
    const command = [process.execPath, "--print", start];
    await new MemberProcess({ command, directory, logPath: join(directory, "log") }).exited;
  }
  rmSync(directory, { recursive: true });
  expect(keepLogs(held, ["another.test.ts"], target)).toEqual([]);
  const [folder] = keepLogs(held, ["test/support/runner/member-logs.test.ts"], target);
  const logs = readdirSync(folder).map((name) => readFileSync(join(folder, name), "utf8"));
  expect(logs).toEqual(["1\n2\n"]);
});

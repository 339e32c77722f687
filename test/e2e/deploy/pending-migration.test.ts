import { afterAll, expect, test } from "bun:test";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  memberFlags,
  newDirectory,
  removeServerDirectories,
  run,
  start,
} from "../../support/server-process.ts";

afterAll(removeServerDirectories);

test("the guard of a migration outlasts a start that passes it and then fails", async () => {
  const flags = [...(await memberFlags()), `--data-dir=${newDirectory()}`];
  await (await start(flags)).stop();
  const path = join(newDirectory(), "pending-migration");
  writeFileSync(path, "");
  const failing = [...flags, `--audit-log=${path}/audit.log`];
  const { code, stderr } = await run("cairn", failing, { CAIRN_PENDING_MIGRATION: path });
  expect(stderr).toContain("configuring peer listeners");
  expect([code, existsSync(path)]).toEqual([1, true]);
});

// Views and the history at each kind of location of `open`, and across a restore.
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { open } from "../../../src/client/embed/main.ts";
import { cairnCommand } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { long } from "../../support/marks.ts";
import { runProgram } from "../../support/run-program.ts";
import { until } from "../../support/until.ts";
import { S3StandIn } from "../archive/s3-stand-in.ts";

const PATIENT = { timeout: WAIT_MS };
const QUIET = { maxAge: "1h" };

function temporaryDirectory(stack) {
  const directory = mkdtempSync(join(tmpdir(), "cairn-view-"));
  return stack.adopt(directory, () => rmSync(directory, { recursive: true }));
}

async function run(role, ...words) {
  const { code, stderr } = await runProgram({
    cmd: [...cairnCommand(role), ...words],
    limitMs: WAIT_MS,
  });
  expect(code, stderr).toBe(0);
}

async function expectView(kv) {
  await kv.put("flags/a", "1");
  await using view = await kv.view("flags/", QUIET);
  await kv.put("flags/b", "2");
  await until(() => view.get("b") === "2");
  await kv.delete("flags/a");
  await kv.put("other", "");
  await view.sync();
  expect([...view.snapshot()]).toEqual([["b", "2"]]);
  expect(await Array.fromAsync(kv.history("flags/a"), ({ type }) => type)).toEqual([
    "delete",
    "put",
  ]);
}

test("a store in memory has views and a history", async () => {
  await using kv = await open(":memory:", PATIENT);
  await expectView(kv);
});

long.test.each([false, true])("so has a bucket with shared: %p", async (shared) => {
  await using stack = new AsyncDisposableStack();
  for (const [name, value] of Object.entries(stack.use(new S3StandIn()).environment)) {
    stack.adopt(process.env[name], (old) => {
      if (old === undefined) delete process.env[name];
      else process.env[name] = old;
    });
    process.env[name] = value;
  }
  await expectView(stack.use(await open("s3://bucket/views", { shared, ...PATIENT })));
});

long.test("a view of a directory follows a live restore", async () => {
  await using stack = new AsyncDisposableStack();
  const directory = temporaryDirectory(stack);
  const [store, backup] = [join(directory, "store"), join(directory, "backup.db")];
  const kv = stack.use(await open(store, PATIENT));
  await expectView(kv);
  const view = await kv.view("flags/", QUIET);
  await run("ctl", "--endpoints", store, "snapshot", "save", backup);
  await kv.putMany([
    ["flags/b", "lost"],
    ["flags/c", "lost"],
  ]);
  await view.sync();
  await run("ctl", "--endpoints", store, "restore", "--snapshot", backup, "--yes");
  await until(() => view.get("c") === undefined);
  expect([...view.snapshot()]).toEqual([["b", "2"]]);
});

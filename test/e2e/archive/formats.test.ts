// Archives that earlier versions wrote must give the same states for ever.

import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { cairnCommand } from "../../support/cairn-command.ts";
import { WAIT_MS } from "../../support/limits.ts";
import { repositoryDirectory } from "../../support/reference.ts";
import { runProgram } from "../../support/run-program.ts";
import { newDirectory, removeServerDirectories } from "../../support/server-process.ts";
import { SharedSite } from "../client/shared-site.ts";

afterAll(removeServerDirectories);

async function run(...cmd: string[]): Promise<string> {
  const { code, stdout, stderr } = await runProgram({ cmd, limitMs: WAIT_MS });
  if (code !== 0) throw new Error(stderr);
  return stdout;
}

test("an archive of format 1 is whole, and gives its states", async () => {
  const place = newDirectory();
  const file = join(
    repositoryDirectory,
    "test",
    "support",
    "fixtures",
    "archive",
    "format-1.tar.gz",
  );
  await run("tar", "-xzf", file, "-C", place);
  const archive = `file://${place}`;
  expect(await run(...cairnCommand("archive"), "verify", archive)).toContain("whole");
  const hashOf = async (name: string, ...flags: string[]): Promise<string> => {
    const path = join(place, name);
    const util = cairnCommand("util");
    await run(...util, "restore", `--from=${archive}`, `--to-snapshot=${path}`, ...flags);
    return (await run(...util, "hashkv", path)).trim();
  };
  expect(await hashOf("newest.db")).toBe("1990553435, 1000014, 1000013");
  expect(await hashOf("earlier.db", "--revision=9")).toBe("2856554324, 9, -1");
});

test("a shared store of format 4 opens with its history, deadlines and leases", async () => {
  const place = newDirectory();
  await run(
    "tar",
    "-xzf",
    `${repositoryDirectory}/test/support/fixtures/archive/format-4.tar.gz`,
    "-C",
    place,
  );
  await using site = new SharedSite(place);
  site.location = "s3://bucket/store";
  for (const name of new Bun.Glob("**").scanSync(place))
    site.bucket.objects.set(`store/${name}`, { body: await Bun.file(join(place, name)).bytes() });
  const keysAt = async (time, ...flags) => {
    site.bucket.aheadMs = Date.parse(`2027-01-01T${time}Z`) - Date.now();
    return (await site.ctl("get", "--prefix", "", ...flags)).trim().replaceAll("\n", " ");
  };
  expect(await keysAt("01:00")).toBe("base 1 expiring 2 leased 3 segment 4 tail 5");
  expect(await keysAt("03:00")).toBe("base 1 segment 4 tail 5");
  expect(await keysAt("04:00", "--rev=2")).toBe("base old");
});

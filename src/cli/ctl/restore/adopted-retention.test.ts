import { expect, test } from "bun:test";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { startControlMember } from "../testing/control-member.ts";

test("only an unused cluster adopts the retention of a snapshot", async () => {
  using directory = mkdtempDisposableSync(`${tmpdir()}/cairn-retention-`);
  await using used = await startControlMember();
  await using unused = await startControlMember();
  const file = `${directory.path}/etcd.db`;
  const setting = "auto-compaction-retention";
  for (const line of [
    "put a 1",
    `config set ${setting} 77h`,
    `snapshot save ${file}`,
    `config unset ${setting}`,
  ]) {
    expect(await used.run(`cairn ${line}`)).toMatchObject({ code: 0 });
  }
  const adopts = async (member) => {
    expect(await member.run(`cairn restore --snapshot ${file} --yes`)).toMatchObject({ code: 0 });
    return (await member.run("cairn config list")).stdout.includes("77h");
  };
  expect([await adopts(used), await adopts(unused)]).toEqual([false, true]);
});

import { expect, test } from "bun:test";
import { startControlMember } from "../testing/control-member.ts";

test("without an archive, a confirmed restore returns all keys, and can be undone", async () => {
  await using member = await startControlMember();
  const content = async () => (await member.run("cairn get --from-key a")).stdout;
  for (const line of ["put a 1", "put a 2", "put b 2"]) await member.run(`cairn ${line}`);
  for (const [flags, code] of [
    ["", 1],
    [" --yes --dry-run", 0],
    [" --yes --with-users", 1],
  ]) {
    expect((await member.run(`cairn restore --at 2${flags}`)).code).toBe(code);
    expect(await content()).toBe("a\n2\nb\n2\n");
  }
  const { stderr } = await member.run("cairn restore --at 2 --yes");
  expect(stderr).toContain("To undo the restore, run: cairn ctl restore --at 4 --endpoints ");
  expect(await content()).toBe("a\n1\n");
  await member.run("cairn restore --at 4 --yes");
  expect(await content()).toBe("a\n2\nb\n2\n");
});

import { expect, spyOn, test } from "bun:test";
import { startControlMember } from "../testing/control-member.ts";
import { GrpcStore } from "../transfer/grpc-store.ts";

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

test.each([
  ["a write that remains", ["put b 2"], 7, /concurrent writes/],
  ["a write that leaves no trace", ["put b 2", "del b"], 0, /--at 3\n$/],
  ["a compaction of the earlier state", ["put b 2", "compaction 4"], 0, /could not be checked/],
])("a restore checks its result after %s", async (_name, lines, code, message) => {
  await using member = await startControlMember();
  for (const line of ["put a 1", "put a 2"]) await member.run(`cairn ${line}`);
  const { commit } = GrpcStore.prototype;
  using _ = spyOn(GrpcStore.prototype, "commit").mockImplementation(async function (transaction) {
    for (const line of lines) await member.run(`cairn ${line}`);
    return commit.call(this, transaction);
  });
  const result = await member.run("cairn restore --at 2 --yes");
  expect(result).toMatchObject({ code, stderr: expect.stringMatching(message) });
  expect((await member.run("cairn get a")).stdout).toBe("a\n1\n");
});

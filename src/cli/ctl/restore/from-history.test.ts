import { afterAll, beforeAll, describe, expect, spyOn, test } from "bun:test";
import { startControlMember } from "../testing/control-member.ts";
import { GrpcStore } from "../transfer/grpc-store.ts";
import { usesHistory } from "./from-history.ts";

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
  [{}, true],
  [{ has_archive: true }, false],
  [{ has_namespace: true }, false],
])("with the response %j, a restore uses the history: %p", async (known, expected) => {
  const session = { client: { history: { revisionAt: async () => known } } };
  expect(await usesHistory(session, { changed: () => false })).toBe(expected);
});

const CHANGED = [7, /concurrent writes changed 1 key during the restore; stop the writers/];
const INTACT = [0, /To undo the restore.*\n$/];

describe("a restore checks what others wrote meanwhile", () => {
  let member;
  beforeAll(async () => {
    member = await startControlMember();
  });
  afterAll(() => member[Symbol.asyncDispose]());
  const put = async (words) =>
    JSON.parse((await member.run(`cairn put -w json ${words}`)).stdout).header.revision;
  // The name of a lock has its lease without leading zeros.
  const grant = async (seconds) =>
    (await member.run(`cairn lease grant ${seconds}`)).stdout.split(" ")[1].replace(/^0+/, "");

  test.each([
    ["a new key", ["put new 2"], CHANGED],
    ["a changed key", ["put other 2"], CHANGED],
    ["a deleted key", ["del other"], CHANGED],
    ["a deleted key whose deadline has not passed", ["del session"], CHANGED],
    ["a key that has lost its deadline", ["put session 1"], CHANGED],
    ["a new key with a long lease", ["put new 2 --lease=LONG"], CHANGED],
    ["a write that leaves no trace", ["put new 2", "del new"], INTACT],
    ["a change that is taken back", ["put other 2", "put other 1"], INTACT],
    ["a registration", ["put new 2 --lease=SHORT"], INTACT],
    ["the end of a lease", ["lease revoke LONG"], INTACT],
    ["a new key after a compaction of the earlier state", ["compaction NOW", "put new 2"], CHANGED],
    [
      "a lock after a compaction of the earlier state",
      ["compaction NOW", "put lock/LONG 1 --lease=LONG"],
      INTACT,
    ],
    [
      "writes that are compacted too",
      ["put new 2", "del new", "compaction NEXT"],
      [7, /could not be checked: their revisions have been compacted/],
    ],
  ])("%s", async (_name, lines, [code, message]) => {
    await member.run("cairn del --from-key a");
    const values = { LONG: await grant(3600), SHORT: await grant(600) };
    for (const words of ["other 1", "session 1 --ttl=1h"]) await put(words);
    await put(`leased 1 --lease=${values.LONG}`);
    const at = await put("a 1");
    values.NOW = await put("a 2");
    values.NEXT = values.NOW + 2;
    const { commit } = GrpcStore.prototype;
    using _ = spyOn(GrpcStore.prototype, "commit").mockImplementation(async function (transaction) {
      for (const line of lines) {
        const words = line.replace(/[A-Z]+/g, (name) => values[name]);
        expect(await member.run(`cairn ${words}`)).toMatchObject({ code: 0 });
      }
      return commit.call(this, transaction);
    });
    const result = await member.run(`cairn restore --at ${at} --yes`);
    expect(result).toMatchObject({ code, stderr: expect.stringMatching(message) });
    expect((await member.run("cairn get a")).stdout).toBe("a\n1\n");
  });

  test("between its transactions, it tells their writes from its own", async () => {
    await member.run("cairn del --from-key a");
    const fill = async (value) => {
      const puts = Array.from({ length: 300 }, (_, i) => `put k${1000 + i} ${value}\n`);
      await member.run("cairn txn", `\n${puts.join("")}\n\n`);
      return put(`a ${value}`);
    };
    const at = await fill(1);
    const { commit } = GrpcStore.prototype;
    for (const [last, code] of [
      ["del new", 0],
      ["put k1000 3", 7],
    ]) {
      await fill(2);
      const lines = ["get a", "put new 1", last];
      using _ = spyOn(GrpcStore.prototype, "commit").mockImplementation(async function (each) {
        await member.run(`cairn ${lines.shift()}`);
        return commit.call(this, each);
      });
      expect((await member.run(`cairn restore --at ${at} --yes`)).code).toBe(code);
      expect(lines).toEqual([]);
    }
  });
});

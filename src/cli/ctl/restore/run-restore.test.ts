// `restore` into a cluster that replaces a lost one.
import { afterAll, beforeAll, expect, setSystemTime, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { long } from "../../../../test/support/marks.ts";
import { revisionByClock } from "../../../base/revision-rules.ts";
import { BunDisk } from "../../../io/bun/index.ts";
import { runUtility } from "../../util/run-utility.ts";
import { startControlMember } from "../testing/control-member.ts";
import { RestoreClient } from "./restore-client.ts";

const work = mkdtempSync(`${tmpdir()}/cairn-rebuild-`);
const FROM = `--from=file://${work}/archive --at=3`;
const SILENT = { write() {} };
const SNAPSHOT = `--snapshot=${work}/snapshot.db`;
const util = (words) =>
  runUtility(words.split(" "), {}, { stdout: SILENT, stderr: SILENT }, new BunDisk());
afterAll(() => rmSync(work, { recursive: true }));

async function succeed(member, ...lines) {
  let output;
  for (const line of lines) {
    const { code, stdout, stderr } = await member.run(`cairn ${line}`);
    expect(code, stderr).toBe(0);
    output = stdout;
  }
  return output;
}

// At revision 3, the user "former" still exists, and authentication is not enabled yet.
beforeAll(async () => {
  await using lost = await startControlMember(`--archive=file://${work}/archive`, "--archive-sync");
  await succeed(
    lost,
    "user add former:pw",
    "put a first",
    "put a good",
    `snapshot save ${work}/snapshot.db`,
  );
  await succeed(
    lost,
    "put a bad",
    "user delete former",
    "user add root:pw",
    "user grant-role root root",
    "auth enable",
  );
});

test("a cluster that awaits a restore takes the archive's latest users", async () => {
  await using member = await startControlMember("--await-restore");
  const { code, stderr } = await member.run(`cairn restore ${FROM} --yes`);
  expect([code, stderr]).toEqual([0, expect.not.stringContaining("failed")]);
  expect((await member.run("cairn get a")).code).toBe(1);
  expect(await succeed(member, "--user=root:pw user list")).toBe("root\n");
  expect(await succeed(member, "--user=root:pw get a")).toBe("a\ngood\n");
});

test.each([
  ["does not await a restore", [], [], "", ""],
  ["has a user", ["--await-restore"], ["user add own:pw"], "", "own\n"],
  ["has a role", ["--await-restore"], ["role add own"], "", ""],
  ["is given --with-users", ["--await-restore"], [], " --with-users", "former\n"],
  ["is given --with-users=false", ["--await-restore"], [], " --with-users=false", ""],
])("a cluster that %s does not take them", async (_, flags, lines, option, users) => {
  await using member = await startControlMember(...flags);
  expect(await succeed(member, ...lines, `restore ${FROM} --yes${option}`, "user list")).toBe(
    users,
  );
});

test("a cluster that awaits a restore rejects a source that was never written to", async () => {
  const empty = `--snapshot=${work}/empty.db`;
  await using other = await startControlMember();
  await succeed(other, `snapshot save ${work}/empty.db`, `restore ${empty} --yes`);
  await using member = await startControlMember("--await-restore");
  const { code, stderr } = await member.run(`cairn restore ${empty} --yes`);
  expect([code, stderr]).toEqual([1, expect.stringContaining("no key was ever written")]);
  expect((await member.run("cairn put a b")).stderr).toContain("--await-restore");
  await succeed(member, `restore ${empty} --create --yes`, "put a b");
});

test("a waiting cluster rejects its own raised revision, but takes another store without keys", async () => {
  await using other = await startControlMember();
  await succeed(other, `snapshot save ${work}/blank.db`, "put a 1", "del a");
  await succeed(other, `snapshot save ${work}/drained.db`);
  // A takeover after a crash raises the revision of an empty cluster in the same way.
  const directory = `--data-dir=${work}/raised`;
  expect(await util(`snapshot restore ${work}/blank.db ${directory}`)).toBe(0);
  const own = `--snapshot=${work}/own.db`;
  {
    await using raised = await startControlMember(directory);
    await succeed(raised, `snapshot save ${work}/own.db`);
  }
  await using member = await startControlMember(directory, "--await-restore");
  const { stderr } = await member.run(`cairn restore ${own} --yes`);
  expect(stderr).toContain("no key was ever written");
  await succeed(member, `restore --snapshot=${work}/drained.db --yes`, "put a b");
});

test("a waiting cluster takes a source with keys that happens to have its revision", async () => {
  await using other = await startControlMember();
  await succeed(other, `snapshot save ${work}/before.db`, "put a 1");
  await succeed(other, `snapshot save ${work}/after.db`);
  const directory = `--data-dir=${work}/equal`;
  expect(await util(`snapshot restore ${work}/before.db ${directory} --bump-revision=2`)).toBe(0);
  await using member = await startControlMember(directory, "--await-restore");
  for (const each of [other, member]) {
    expect(await succeed(each, "endpoint status -w fields")).toContain('"Revision" : 2\n');
  }
  await succeed(member, `restore --snapshot=${work}/after.db --yes`, "put a b");
});

test("a server that restarts without --await-restore begins empty", async () => {
  const directory = `--data-dir=${work}/awaiting`;
  {
    await using member = await startControlMember(directory, "--await-restore");
    expect((await member.run("cairn put a b")).stderr).toContain("--await-restore");
  }
  await using member = await startControlMember(directory);
  await succeed(member, "put a b");
});

long.test("the undo of a restore names --keep-leases only if leases were dropped", async () => {
  await using member = await startControlMember(`--archive=file://${work}/own`, "--archive-sync");
  const line = `restore ${SNAPSHOT} --yes`;
  expect(await succeed(member, "lease grant 600", line)).toEndWith("add --keep-leases.\n");
  expect(await succeed(member, line)).toMatch(/To undo the restore, run: .*\n$/);
});

test("--create fills an empty store, but never replaces keys", async () => {
  await using member = await startControlMember();
  const line = `restore ${SNAPSHOT} --create --yes`;
  await succeed(member, line);
  // The store's only key is unchanged at first, then changed, and then one that the source lacks.
  for (const lines of [[], ["put a later"], ["del a", "put b later"]]) {
    const before = await succeed(member, ...lines, "get --from-key a");
    const { code, stderr } = await member.run(`cairn ${line}`);
    expect([code, stderr]).toEqual([1, expect.stringContaining("already has keys")]);
    expect(await succeed(member, "get --from-key a")).toBe(before);
  }
  expect(await succeed(member, `restore ${SNAPSHOT} --yes`, "get --from-key a")).toBe("a\ngood\n");
});

test("only a cluster that is empty or behind its source takes its revision from the clock", async () => {
  await using member = await startControlMember();
  const lowest = revisionByClock({ revision: 0, wallMs: 0 }, Date.now());
  const revisionAfter = async (source) =>
    Number(/at least (\d+)/.exec(await succeed(member, `restore ${source} --dry-run`))[1]);
  for (const source of [SNAPSHOT, FROM])
    expect(await revisionAfter(source)).toBeGreaterThanOrEqual(lowest);
  expect(await revisionAfter(`${SNAPSHOT} --bump-revision=5`)).toBe(1_000_000_003);
  await succeed(member, "put probe 1");
  expect(await revisionAfter(SNAPSHOT)).toBeGreaterThanOrEqual(lowest);
  await succeed(member, "put probe 2");
  expect(await revisionAfter(SNAPSHOT)).toBe(1_000_000_003);
});

test.each([
  ["a snapshot", SNAPSHOT],
  ["an archive", FROM],
])("a rebuild from %s builds the database once", async (_, source) => {
  await using member = await startControlMember("--await-restore");
  const lowest = revisionByClock({ revision: 0, wallMs: 0 }, Date.now());
  using request = spyOn(RestoreClient.prototype, "request");
  await succeed(member, `restore ${source} --with-users=false --yes`);
  const statuses = await Promise.all(request.mock.results.map(({ value }) => value));
  const built = new Set(statuses.flatMap(({ summary }) => summary?.firstRevision ?? []));
  expect([...built].map((revision) => revision >= lowest)).toEqual([true]);
});

test("the margin of a backup that is ahead of the clock grows with its age", async () => {
  await using ahead = await startControlMember();
  const path = `${work}/ahead.db`;
  await succeed(
    ahead,
    `restore ${SNAPSHOT} --bump-revision=10000000000000 --yes`,
    "put a later",
    `snapshot save ${path}`,
  );
  await using member = await startControlMember();
  using _ = { [Symbol.dispose]: () => setSystemTime() };
  const revisionAt = async (wallMs) => {
    setSystemTime(wallMs);
    const preview = await succeed(member, `restore --snapshot=${path} --dry-run`);
    return Number(/at least (\d+)/.exec(preview)[1]);
  };
  const firstMs = Date.now() + 10_000;
  const first = await revisionAt(firstMs);
  expect(await revisionAt(firstMs + 60_000)).toBe(first + 60_000);
});

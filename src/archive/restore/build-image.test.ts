import { expect, test } from "bun:test";
import { decodeKeyValue } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { readLastRestore } from "../../database/index.ts";
import { FaultDisk } from "../../io/testing/fault-disk.ts";
import { REVISION_LIMIT } from "../../mvcc/index.ts";
import { RestoreFixture } from "../testing/restore-fixture.ts";
import { InvalidSource } from "./build-image.ts";

function source() {
  const state = new RestoreFixture();
  state.grant(7n);
  state.put("same", "1");
  state.put("changed", "older");
  state.put("changed", "old");
  state.put("deleted", "1");
  state.delete("deleted");
  state.put("added\n", "1");
  state.put("lock", "1", 7n);
  state.addUser("alice");
  return state;
}

function live() {
  const state = new RestoreFixture();
  state.put("same", "1");
  state.put("changed", "new");
  state.put("removed", "1");
  state.addUser("bob");
  state.machine.membership.settings.set("quota-backend-bytes", "1000000");
  return state;
}

test("the preview counts what changes, and escapes its examples", async () => {
  const cluster = live();
  const summary = await cluster.prepare(source());
  expect(summary).toMatchObject({ keys: 3, droppedKeys: 1, droppedLeases: 1, sourceRevision: 8 });
  expect(cluster.preview()).toMatchObject({
    revision: 4,
    added: 1,
    changed: 1,
    removed: 1,
    unchanged: 1,
    examples: { added: ['"added\\n"'], changed: ['"changed"'], removed: ['"removed"'] },
  });
});

test("a restore replaces the keys, drops the leases and keeps the cluster", async () => {
  const cluster = live();
  await cluster.prepare(source());
  const entry = cluster.restore();
  const { store, lessor, auth, membership, database } = cluster.machine;
  expect(cluster.keys()).toEqual({ "added\n": "1", changed: "old", same: "1" });
  expect([store.revision(), store.compactRevision()]).toEqual([1_000_000_012, 1_000_000_012]);
  expect([store.isCompacting(), lessor.count(), auth.userNames()]).toEqual([false, 0, ["bob"]]);
  expect(Buffer.from(database.get("cluster", Buffer.from("cairnSettings"))).toString()).toContain(
    "1000000",
  );
  expect(membership.neededRelease.get().version).toBe("0.4.0");
  expect(readLastRestore(database)).toMatchObject({ index: entry.index, previousRevision: 4 });

  cluster.put("same", "2");
  const repeated = { ...entry, index: entry.index + 2 };
  expect(cluster.machine.machine.restoreAt(repeated)).toBeNull();
  cluster.machine.apply(repeated);
  expect(cluster.machine.replies.get(repeated.index)).toContain("already been applied");
  const before = cluster.machine.state();
  database.commitNow();
  database.close();
  cluster.machine.open();
  expect(cluster.machine.state()).toEqual(before);
  expect(cluster.keys().same).toBe("2");
});

test("restored keys get new mod revisions in order, and keep their create revisions and versions", async () => {
  const cluster = live();
  for (const first of [1_000_000_008, 2_000_000_012]) {
    await cluster.prepare(source());
    cluster.restore();
    const kvs = cluster.machine.records(0).map((hex) => decodeKeyValue(Buffer.from(hex, "hex")));
    expect(kvs).toMatchObject([
      { mod_revision: first + 2, create_revision: 7, version: 1 },
      { mod_revision: first + 1, create_revision: 3, version: 2 },
      { mod_revision: first, create_revision: 2, version: 1 },
    ]);
  }
});

test("users and leases are restored on request", async () => {
  const cluster = live();
  const authRevision = cluster.machine.auth.revision();
  await cluster.prepare(source(), true);
  cluster.restore(true);
  const { auth, lessor } = cluster.machine;
  expect([auth.userNames(), auth.revision()]).toEqual([["alice"], authRevision + 1]);
  expect([...lessor.keysOf(7n)].map((key) => Buffer.from(key).toString())).toEqual(["lock"]);
});

test("a key with a deadline is restored with it, although other leases are dropped", async () => {
  const [cluster, backup] = [live(), source()];
  backup.grantWithDeadline(8n, 5000);
  backup.put("session", "1", 8n);
  await cluster.prepare(backup);
  cluster.restore();
  const { lessor } = cluster.machine;
  expect([lessor.count(), lessor.nextDeadlineMs]).toEqual([1, 65_000]);
  expect([...lessor.keysOf(8n)].map((key) => Buffer.from(key).toString())).toEqual(["session"]);
});

test("a long lease is restored only if it has keys, and has never had that of a lock", async () => {
  const [cluster, backup] = [live(), new RestoreFixture()];
  for (const id of [10n, 11n, 12n, 13n, 14n]) backup.grant(id, 601);
  backup.grant(15n, 600);
  backup.put("session", "1", 10n);
  backup.put("workers/1", "1", 11n);
  backup.put("job/b", "", 11n);
  backup.put("workers/2", "1", 11n);
  backup.put("job/12", "", 12n);
  backup.put("detached", "1", 13n);
  backup.put("detached", "2");
  backup.put("leader", "1", 15n);
  const summary = await cluster.prepare(backup);
  expect(summary).toMatchObject({ keptLeases: 1, droppedLeases: 5, droppedKeys: 5 });
  cluster.restore();
  expect(cluster.keys()).toEqual({ detached: "2", session: "1" });
  expect(cluster.machine.lessor.count()).toBe(1);
});

test("a corrupt source is rejected, and leaves no image", async () => {
  const cluster = new RestoreFixture(new FaultDisk());
  const flip = (bytes) => {
    for (let at = 2 * 4096 + 40; at < bytes.length; at += 4096) bytes[at] ^= 1;
  };
  await expect(cluster.prepare(source(), false, flip)).rejects.toBeInstanceOf(InvalidSource);
  await expect(cluster.prepare(source(), false, (bytes) => bytes.fill(1))).rejects.toThrow(
    "not a valid database",
  );
  expect(cluster.disk.exists("image")).toBe(false);
});

test("a source that a later release has written is rejected", async () => {
  const backup = source();
  backup.machine.database.put("cluster", utf8("cairnNeeds"), utf8("9999 99.0.0"));
  await expect(live().prepare(backup)).rejects.toThrow("99.0.0");
});

test("a source's revision must leave room for being raised", async () => {
  const backup = source();
  const { store } = backup.machine;
  store.raise(REVISION_LIMIT / 2 - store.revision());
  await live().prepare(backup);
  backup.put("one more", "1");
  await expect(live().prepare(backup)).rejects.toThrow("too high to be raised");
});

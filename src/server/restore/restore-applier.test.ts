import { expect, spyOn } from "bun:test";
import { setImmediate } from "node:timers/promises";
import { long } from "../../../test/support/marks.ts";
import { utf8 } from "../../base/bytes.ts";
import { MEMBER_ITSELF } from "../../state/auth/index.ts";
import {
  CommandKind,
  encodeRestoreRequest,
  type RestoreRequest,
} from "../../state/machine/index.ts";
import type { MemberWorld } from "../testing/member-world.ts";
import { FakeWatchCall } from "../watch/testing/watch-fixture.ts";
import { sampleOf } from "../wiring/member-sample.ts";
import { prepare, request } from "./testing/prepared-restore.ts";

const { test } = long;

/** Proposes a restore entry without a coordinator, and returns its errors. */
async function propose(world: MemberWorld, restore: RestoreRequest): Promise<string[]> {
  const errors: string[] = [];
  world.member.parts.proposer.proposeAs(
    MEMBER_ITSELF,
    CommandKind.restore,
    (writer, bytes) => writer.raw(bytes),
    encodeRestoreRequest(restore),
    { succeed: () => {}, fail: (error) => errors.push(error.message) },
  );
  await world.settle();
  return errors;
}

test("a power cut at any step of a restore leaves the old state or the restored one", async () => {
  const outcomes = new Set<string>();
  // The first cut comes before the entry is written, because a write that was not synced may survive.
  for (let operations = -1, isDone = false; !isDone; operations++) {
    const { world, id } = await prepare();
    const { disk, clock } = world;
    const { restores } = world.member.edge;
    const confirmed = restores.request({ action: "commit", id, withUsers: false });
    disk.crashAfter = disk.operationCount + operations;
    await confirmed;
    try {
      if (operations >= 0) await world.settle();
      isDone = disk.operationCount < disk.crashAfter;
    } catch (error) {
      if (disk.operationCount < disk.crashAfter) throw error;
    }
    await setImmediate();
    clock.forgetAll();
    disk.crash(operations + 1);
    world.start();
    await world.settle();
    const value = world.get("a");
    const isRaised = world.member.state.store.revision() > 1e9;
    expect(value).toBe(isRaised ? "old" : "new");
    if (isDone) expect(value).toBe("old");
    const isReplayed = world.logger.messages().includes("applied a restore");
    outcomes.add(isReplayed ? "replayed" : value!);
  }
  expect([...outcomes].sort()).toEqual(["new", "old", "replayed"]);
});

test.each([0, 1])("the restored state survives the loss of meta page %d", async (pageId) => {
  const { world, id } = await prepare();
  const { disk, clock, member } = world;
  const { databasePath } = member.state.storage;
  let installed = new Uint8Array();
  member.parts.restoreApplier.onRestored = () => {
    installed = disk.contents(databasePath).slice();
  };
  await request(world, { action: "commit", id, withUsers: false });
  clock.forgetAll();
  disk.crash(1);
  installed.fill(0, pageId * 4096, (pageId + 1) * 4096);
  const file = disk.open(databasePath);
  file.writeAt(installed, 0, installed.length, 0);
  file.close();
  world.start();
  await world.settle();
  expect(world.member.state.store.revision()).toBeGreaterThan(1e9);
  expect(world.get("a")).toBe("old");
});

test("the image of a restore that a crash interrupted is removed, and its delayed proposal is rejected", async () => {
  const { world, id } = await prepare();
  const { sourceRevision } = (await request(world, { action: "status", id })).summary!;
  const path = world.member.parts.restoreImages.path(id);
  world.clock.forgetAll();
  world.disk.crash(1);
  world.start();
  expect(world.disk.exists(path)).toBe(true);
  for (let minute = 0; minute < 4; minute++) {
    world.run(60_000);
    await world.settle();
  }
  expect(world.disk.exists(path)).toBe(false);
  const errors = await propose(world, { id, sourceRevision, withUsers: false });
  expect(errors).toEqual([expect.stringContaining("canceled")]);
  expect(world.get("a")).toBe("new");
});

test("a member that reaches the entry without the image asks for a repair", async () => {
  const { world, id } = await prepare();
  const reasons: string[] = [];
  world.member.parts.corruption.activate(({ reason }) => reasons.push(reason));
  const { sourceRevision } = (await request(world, { action: "status", id })).summary!;
  world.member.parts.restoreImages.remove(id);
  await propose(world, { id, sourceRevision, withUsers: false });
  expect(reasons).toEqual([expect.stringContaining("the image of a restore is missing")]);
  expect(world.failures).toEqual([]);
});

test("a member that can fetch the restored database does not report a missing image as corruption", async () => {
  const { world, id } = await prepare();
  const { corruption, restoreImages, fence } = world.member.parts;
  corruption.activate(() => {});
  fence.owner = { isOwner: () => true, applyLimit: () => Number.POSITIVE_INFINITY };
  restoreImages.remove(id);
  await propose(world, { id, sourceRevision: 2, withUsers: false });
  expect(corruption.rejection?.message).toContain("has missed a restore");
  expect(sampleOf(world.member.options, world.member.parts).corruption).toBeNull();
  expect(world.logger.messages().join()).not.toContain("found corruption");
});

test("a watch is canceled as compacted in the turn that applies a restore", async () => {
  const { world, id } = await prepare();
  const call = new FakeWatchCall();
  world.member.services.watch.watch(call, call);
  call.request({ create_request: { key: utf8("a") } });
  await world.settle();
  expect(call.take()).toMatchObject([{ created: true }]);
  let responses: unknown[] = [];
  world.member.parts.restoreApplier.onRestored = () => {
    responses = call.take();
  };
  await request(world, { action: "commit", id, withUsers: false });
  const revision = world.member.state.store.revision();
  expect(responses).toMatchObject([{ canceled: true, compact_revision: revision }]);
});

/** Commits a restore whose last sync hangs. `finish` ends it late, and returns the phases before and after that. */
async function beginSlowRestore() {
  const { world, id } = await prepare();
  const sync = spyOn(world.disk, "syncDirectoryInBackground").mockImplementation(() => {});
  await request(world, { action: "commit", id, withUsers: false });
  const finish = async () => {
    world.run(2 * world.member.edge.requestTimeoutMs);
    await world.settle();
    const during = await request(world, { action: "status", id });
    for (const [, done] of sync.mock.calls) done(null);
    await world.settle();
    return [during.phase, (await request(world, { action: "status", id })).phase];
  };
  return { member: world.member, finish };
}

test("a single member reports no failure while a restore outlasts its proposal", async () => {
  const { finish } = await beginSlowRestore();
  expect(await finish()).toEqual(["committing", "done"]);
});

test("the archive and a peer's request to flush it wait for the syncs of a restore", async () => {
  const { member, finish } = await beginSlowRestore();
  const feed = member.openFeed();
  const index = feed.committed();
  expect([feed.isRestoring(index - 1), feed.isRestoring(index)]).toEqual([false, true]);
  // Only the reads of a member with peers wait for all committed entries.
  spyOn(member.node.raft, "isAlone").mockReturnValue(false);
  const flushedAt = [];
  member.parts.fence.splitGuard = { flushArchive: () => flushedAt.push(feed.applied().index) };
  member.parts.peerRequests.handle(2n, "restore-flush", new Uint8Array(), () => {});
  await finish();
  expect([flushedAt[0], feed.isRestoring(index)]).toEqual([index, false]);
});

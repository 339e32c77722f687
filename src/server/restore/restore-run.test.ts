import { expect, spyOn, test } from "bun:test";
import { decodeKeyValue } from "../../api/index.ts";
import { utf8 } from "../../base/bytes.ts";
import { RESTORE_REVISION_MAX } from "../../state/machine/index.ts";
import { prepare, request } from "./testing/prepared-restore.ts";

test.each([5, 7e9])(
  "the archive learns the revision of a restore with the minimum revision %d",
  async (minRevision) => {
    const revisions: number[] = [];
    const { world, id } = await prepare({
      restore: () => Promise.reject(new Error("the source is an upload")),
      storeImage: async ({ revision }) => void revisions.push(revision),
      removeImage: async () => {},
    });
    const { store } = world.member.state;
    const before = store.revision();
    await request(world, { action: "commit", id, withUsers: false, minRevision });
    const { mod_revision } = decodeKeyValue(store.recordAt(utf8("a"), store.revision()));
    expect(mod_revision).toBe(Math.max(before + 1e9, minRevision));
    expect(store.revision()).toBe(mod_revision + 2);
    expect(revisions).toEqual([store.revision()]);
  },
);

test("a minimum revision above the limit is rejected, and changes nothing", async () => {
  const { world, id } = await prepare();
  const minRevision = RESTORE_REVISION_MAX + 1;
  const commit = request(world, { action: "commit", id, withUsers: false, minRevision });
  await expect(commit).rejects.toThrow("must not exceed");
  const upload = { action: "upload", id, offset: 0, chunk: utf8("a"), minRevision };
  await expect(request(world, upload)).rejects.toThrow("must not exceed");
  expect((await request(world, { action: "status", id })).phase).toBe("ready");
  expect(world.get("a")).toBe("new");
});

test("a restore fails if the cluster has reached the revisions of its keys", async () => {
  const { world, id } = await prepare();
  const revision = spyOn(world.member.state.store, "revision").mockReturnValue(1e9 + 3);
  await request(world, { action: "commit", id, withUsers: false });
  revision.mockRestore();
  expect((await request(world, { action: "status", id })).error).toContain("since the preview");
  expect(world.get("a")).toBe("new");
});

test("a restore cancels another one whose proposal may be in flight", async () => {
  const { world, id } = await prepare();
  const other = "f".repeat(32);
  world.disk.open(world.member.parts.restoreImages.path(other), { create: true }).close();
  await request(world, { action: "commit", id, withUsers: false });
  expect(world.member.state.membership.restores.hasEnded(other)).toBe(true);
  expect(world.get("a")).toBe("old");
});

test.each([
  ["upload", -1, "a database of"],
  ["image", 0, "the new database"],
])(
  "a restore fails if its %s would take the space of the log",
  async (_name, extraBytes, subject) => {
    const { world, id: earlier } = await prepare();
    await request(world, { action: "abandon", id: earlier });
    world.run(2000);
    const { disk, member } = world;
    const chunk = disk.contents(member.state.storage.databasePath).slice();
    const usedBytes = disk.usedBytes();
    disk.capacityBytes = usedBytes + chunk.length + member.options.walSegmentBytes! + extraBytes;
    const source = { sizeBytes: chunk.length };
    const { id } = await request(world, { action: "begin", source, keepLeases: false });
    await request(world, { action: "upload", id, offset: 0, chunk });
    const { error } = await request(world, { action: "status", id });
    expect(error).toContain(`not enough space for ${subject}`);
    expect(disk.usedBytes()).toBe(usedBytes);
  },
);

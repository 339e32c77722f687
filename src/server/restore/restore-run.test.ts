import { expect, test } from "bun:test";
import { RESTORE_REVISION_MAX } from "../../state/machine/index.ts";
import { prepare, request } from "./testing/prepared-restore.ts";

test.each([5, 7e9])(
  "the archived gap covers a restore with the minimum revision %d",
  async (minRevision) => {
    const gaps: number[] = [];
    const { world, id } = await prepare({
      restore: () => Promise.reject(new Error("the source is an upload")),
      storeImage: async ({ revisionGap }) => void gaps.push(revisionGap),
      removeImage: async () => {},
    });
    const { store } = world.member.state;
    const before = store.revision();
    await request(world, { action: "commit", id, withUsers: false, minRevision });
    expect(store.revision()).toBe(Math.max(before + 1e9, minRevision));
    expect(gaps).toEqual([store.revision() - before]);
  },
);

test("a minimum revision above the limit is rejected, and changes nothing", async () => {
  const { world, id } = await prepare();
  const minRevision = RESTORE_REVISION_MAX + 1;
  const commit = request(world, { action: "commit", id, withUsers: false, minRevision });
  await expect(commit).rejects.toThrow("must not exceed");
  expect((await request(world, { action: "status", id })).phase).toBe("ready");
  expect(world.get("a")).toBe("new");
});

import { describe, expect, test } from "bun:test";
import { ArchiveFixture } from "../../archive/testing/archive-fixture.ts";
import { ArchivingMember } from "../../archive/testing/archived-log.ts";
import { ObjectStoreError, pause } from "../../io/index.ts";
import { flushArchive } from "./flush-archive.ts";

const EARLIER_UPLOADS = ["none", "with all entries", "without the last entry"];

/** Flushes while the response to an earlier upload is on its way. Returns the result and the number of missing entries. */
async function flushAfter(earlierUpload, isSynced, isWritable, needsNewUpload) {
  const fixture = new ArchiveFixture();
  const { log, store, clock } = fixture;
  const instance = { id: "owner", host: "member", isSynced };
  const member = new ArchivingMember(log, null, { instance });
  Object.assign(member, { isLeading: true, isAloneInCluster: true });
  fixture.write(member);
  await log.advance(5000);

  const create = store.create.bind(store);
  let isDown = false;
  store.create = async (...args) => {
    if (isDown) throw new ObjectStoreError("the store is down", { isTransient: true });
    const isCreated = await create(...args);
    await pause(clock, 500);
    return isCreated;
  };
  if (earlierUpload !== "none") {
    fixture.write(member);
    member.archiver.requestObject();
    await log.advance(200);
  }
  if (earlierUpload === "without the last entry") fixture.write(member);
  isDown = !isWritable;
  const index = log.entries.length;
  const flushed = flushArchive(member.archiver, clock, index, needsNewUpload).then((isFlushed) => ({
    isFlushed,
    missing: index - member.archiver.position().last.index,
  }));
  await log.advance(3000);
  return flushed;
}

describe.each([true, false])("a flush (synced: %p)", (isSynced) => {
  test.each(EARLIER_UPLOADS)("archives every entry (earlier upload: %s)", async (earlier) => {
    for (const needsNewUpload of [true, false]) {
      const result = await flushAfter(earlier, isSynced, true, needsNewUpload);
      expect(result).toEqual({ isFlushed: true, missing: 0 });
    }
  });

  test.each(EARLIER_UPLOADS)("can detect an outage (earlier upload: %s)", async (earlier) => {
    expect((await flushAfter(earlier, isSynced, false, true)).isFlushed).toBe(false);
  });

  test.each(EARLIER_UPLOADS)(
    "otherwise needs any upload of the last entry (%s)",
    async (earlier) => {
      const { isFlushed } = await flushAfter(earlier, isSynced, false, false);
      expect(isFlushed).toBe(earlier === "with all entries");
    },
  );
});

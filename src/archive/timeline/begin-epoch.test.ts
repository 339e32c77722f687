import { expect, test } from "bun:test";
import { pause } from "../../io/index.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ArchivingMember } from "../testing/archived-log.ts";
import { beginCluster } from "./begin-epoch.ts";

const REQUEST_MS = 200;

for (const objectsPerMerge of [10, 1000]) {
  test.each([0, 12_000, 65_000])(
    `a busy owner is replaced if listings take %d ms (merging ${objectsPerMerge} objects)`,
    async (listMs) => {
      const fixture = new ArchiveFixture();
      const { log, store, clock } = fixture;
      const instance = { id: "owner", host: "member", isSynced: true };
      const owner = new ArchivingMember(log, null, {
        instance,
        needsArchive: true,
        objectsPerMerge,
      });
      Object.assign(owner, { isLeading: true, isAloneInCluster: true });
      fixture.write(owner);
      await log.advance(5000);
      store.faults = { delay: () => pause(clock, REQUEST_MS) };
      const list = store.list.bind(store);
      store.list = (prefix) =>
        pause(clock, /\/(log|merged)\/$/.test(prefix) ? listMs : 0).then(() => list(prefix));
      const takeover = fixture.takeOver(owner.epoch.timeline, true).catch((error) => error);
      while (Bun.peek.status(takeover) === "pending") {
        fixture.write(owner);
        owner.archiver.applyLimit();
        owner.archiver.isOwner();
        await log.advance(REQUEST_MS);
      }
      expect(await takeover).toMatchObject({ previous: owner.archiver.position() });
      expect(clock.monotonicMs()).toBeLessThan(30_000 + 8 * listMs);
    },
  );
}

test("a timeline and a takeover count although their requests are sent twice", async () => {
  const fixture = new ArchiveFixture();
  const { store, log } = fixture;
  const create = store.create.bind(store);
  store.create = async (name, bytes) => {
    if (name.endsWith("0001")) await create(name, bytes);
    return create(name, bytes);
  };
  const begin = (id) => beginCluster(log.files, { id, host: "a", isSynced: true }, 1n, null);
  const { end } = await begin("first");
  expect(await begin("second")).toBeNull();
  expect((await fixture.takeOver(end.timeline)).end).toMatchObject({ number: 1, epoch: 1 });
});

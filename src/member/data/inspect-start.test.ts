import { expect, test } from "bun:test";
import { ArchivedLog } from "../../archive/testing/archived-log.ts";
import { MemoryDisk } from "../../io/index.ts";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { addFact } from "./inspect-start.ts";

const UNLISTED = "does not list the objects that it stores";

function startOn(store: FaultStore) {
  const { files: archive, clock, logger } = new ArchivedLog(store);
  const options = { disk: new MemoryDisk(), dataDirectory: "/data", clock, logger };
  return { archive, options, needsArchive: false, policy: {} };
}

test("the founders of a cluster refuse a new location whose objects are not listed", async () => {
  const store = Object.assign(new FaultStore(), { list: async () => [] });
  await expect(addFact(startOn(store), {}, "timelines")).rejects.toThrow(UNLISTED);
  expect(store.objects.size).toBe(0);
});

test("a member with data is refused too, even if the archive is only its backup", async () => {
  const start = startOn(Object.assign(new FaultStore(), { list: async () => [] }));
  const epoch = { timeline: "own", epoch: 0, timelineId: "id" };
  start.archive.timeline = async () => ({ id: "id" });
  const facts = { epoch, database: { appliedIndex: 1 } };
  await expect(addFact(start, facts, "comparison")).rejects.toThrow(UNLISTED);
});

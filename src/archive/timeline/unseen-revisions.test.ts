import { expect, test } from "bun:test";
import { RECOVERY_REVISIONS_MIN } from "../../base/revision-rules.ts";
import { MemoryDisk } from "../../io/index.ts";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ScriptedCluster } from "../testing/scripted-cluster.ts";
import { storeImage } from "../writer/store-image.ts";
import { announceRevision } from "./unseen-revisions.ts";

test("a takeover skips to the revision of a recovery once, although earlier entries were archived since", async () => {
  const fixture = new ArchiveFixture();
  const { files } = fixture.log;
  const survivor = new ScriptedCluster(files);
  await survivor.begin("first", false);
  const { timeline } = survivor;
  const revision = 3 * RECOVERY_REVISIONS_MIN;
  for (const each of [revision, 9]) await announceRevision(files, 5n, each);
  await survivor.put("written before the recovery");
  const bump = async () => (await fixture.takeOver(timeline)).end.takeover!.revisionBump;
  expect(await bump()).toBeGreaterThan(revision);
  await (await ScriptedCluster.restore(files, timeline)).put("written after the takeover");
  expect(await bump()).toBeLessThan(RECOVERY_REVISIONS_MIN);
});

test("a takeover skips to the revision of a restore only until the log has reached it", async () => {
  const fixture = new ArchiveFixture();
  const { files } = fixture.log;
  const cluster = new ScriptedCluster(files);
  await cluster.begin("first", false);
  const { timeline } = cluster;
  const disk = new MemoryDisk();
  disk.makeDirectory("/data");
  disk.open("/data/image", { create: true }).writeAt(Uint8Array.of(1), 0, 1, 0);
  const revision = 2e12;
  await storeImage(files, { clusterId: 5n, id: "ff", disk, path: "/data/image", revision });
  const bump = async () => (await fixture.takeOver(timeline)).end.takeover!.revisionBump;
  expect(await bump()).toBeGreaterThan(revision + 1e9 - 10);
  await (await ScriptedCluster.restore(files, timeline)).put("written after the takeover");
  expect(await bump()).toBeWithin(1e9, 2e9);
});

import { expect, test } from "bun:test";
import { ArchiveFixture } from "../testing/archive-fixture.ts";
import { ScriptedCluster } from "../testing/scripted-cluster.ts";
import { announceRevision, RECOVERY_REVISIONS_MIN } from "./unseen-revisions.ts";

test("a takeover skips to the revision of a recovery once, although earlier entries were archived since", async () => {
  const fixture = new ArchiveFixture();
  const { files } = fixture.log;
  const survivor = new ScriptedCluster(files);
  await survivor.begin("first", false);
  const { timeline } = survivor;
  const revision = 3 * RECOVERY_REVISIONS_MIN;
  for (const each of [revision, 9]) await announceRevision(files, timeline, each);
  await survivor.put("written before the recovery");
  const bump = async () => (await fixture.takeOver(timeline)).end.takeover!.revisionBump;
  expect(await bump()).toBeGreaterThan(revision);
  await (await ScriptedCluster.restore(files, timeline)).put("written after the takeover");
  expect(await bump()).toBeLessThan(RECOVERY_REVISIONS_MIN);
});

import { expect, test } from "bun:test";
import { promoteTimeline } from "../promotion/promote.ts";
import { rollBack } from "../promotion/rollback.ts";
import { OPERATOR, restoreOptions, ScriptedArchive } from "../testing/scripted-archive.ts";
import { appendObject, endOfTimeline } from "../timeline/timeline-end.ts";
import { isBackup } from "./archive-kind.ts";

async function archiveOf(isComplete) {
  const archive = await ScriptedArchive.create();
  const { files } = archive;
  const end = await endOfTimeline(files, archive.timeline);
  await appendObject(files, end, { ...end, isComplete, entries: [], marks: [] });
  const options = () => restoreOptions({ kind: "revision", revision: 2 });
  return Object.assign(archive, {
    rollBack: async () => (await archive.finish(rollBack(files, OPERATOR, options()))).timeline,
    isBackup: async (timeline) => isBackup(files, await endOfTimeline(files, timeline)),
  });
}

test.each([true, false])("rollbacks and promotions keep the kind (backup: %p)", async (kind) => {
  const archive = await archiveOf(!kind);
  expect(await archive.isBackup(archive.timeline)).toBe(kind);
  for (let count = 0; count < 2; count++)
    expect(await archive.isBackup(await archive.rollBack())).toBe(kind);
  await archive.finish(promoteTimeline(archive.files, OPERATOR, archive.timeline));
  expect(await archive.isBackup(archive.timeline)).toBe(kind);
});

test("the kind outlasts the log of the replaced timeline, but not the timeline", async () => {
  const archive = await archiveOf(false);
  const timeline = await archive.rollBack();
  archive.corrupt(`${archive.timeline}/log/`);
  expect(await archive.isBackup(timeline)).toBe(true);
  archive.remove(archive.timeline);
  expect(await archive.isBackup(timeline)).toBeNull();
});

import { expect, test } from "bun:test";
import { timelineObject } from "../format/names.ts";
import { ScriptedArchive } from "../testing/scripted-archive.ts";
import { isForeignArchive } from "./foreign-archive.ts";

test("an archive is foreign if it has data, but nothing of the member's timeline", async () => {
  const archive = await ScriptedArchive.create();
  const { files, store, timeline } = archive;
  const own = { timeline, epoch: 0 };
  const other = { timeline: "0000000000000005-0009", epoch: 0 };
  expect(await isForeignArchive(new ScriptedArchive().files, own)).toBe(false);
  expect(await isForeignArchive(files, own)).toBe(false);
  for (const epoch of [null, other, { ...own, timelineId: "other" }])
    expect(await isForeignArchive(files, epoch)).toBe(true);
  await archive.fork();
  await store.remove(timelineObject(timeline));
  expect(await isForeignArchive(files, own)).toBe(false);
  expect(await isForeignArchive(files, other)).toBe(true);
});

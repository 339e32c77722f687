import { expect, mock, spyOn, test } from "bun:test";
import * as archives from "../../archive/index.ts";
import { ArchiveFixture } from "../../archive/testing/archive-fixture.ts";
import { ScriptedCluster } from "../../archive/testing/scripted-cluster.ts";
import { silentLogger } from "../../io/index.ts";
import * as opening from "../archive/open-archive.ts";
import { ArchiveReader } from "./archive-reader.ts";

const INTACT = [[1, null]];

test.each([
  ["a new base", true, () => ({ bases: 9 })],
  ["a loss", true, () => ({ missing: "a part is missing" })],
  ["retention", true, ({ moments }) => ({ moments: { ...moments, oldest: moments.newest } })],
  ["a corrupt object", true, () => ({})],
  ["a minute", true, () => ({}), 60_000],
  ["no change", false, () => ({})],
])("after %s, a large archive is listed again: %p", async (...row) => {
  const [, isListed, changeOf, passedMs = 10_000] = row;
  const { clock, log } = new ArchiveFixture();
  const { files } = log;
  const cluster = new ScriptedCluster(files);
  await cluster.begin("first", true);
  await cluster.put("a");
  const survey = await archives.surveyTimeline(files, cluster.timeline);
  using _open = spyOn(opening, "openArchiveAt").mockResolvedValue({ files });
  using _size = spyOn(archives, "measureTimeline").mockResolvedValue({ objects: 1000, bytes: 1 });
  const archive = { timeline: () => cluster.timeline, requestAudit: mock() };
  const reader = new ArchiveReader({
    clock,
    log: { named: () => silentLogger },
    config: { archive: files.store.url, "in-memory": true },
    member: {
      clusterId: cluster.clusterId,
      access: { isOn: () => false },
      state: { instruments: { archive } },
    },
  });
  const ranges = async () =>
    (await reader.read({})).timelines[0].ranges.map(({ from, to }) => [
      from.revision,
      to?.revision ?? null,
    ]);
  expect(await ranges()).toEqual(INTACT);

  const { oldest: from, newest: to } = survey.moments;
  using _ranges = spyOn(archives, "coverageOf").mockResolvedValue({ ranges: [{ from, to }] });
  using _survey = spyOn(archives, "surveyTimeline").mockResolvedValue({
    ...survey,
    ...changeOf(survey),
  });
  const corrupt = new Set(row[0] === "a corrupt object" ? ["log/1"] : []);
  using _notes = spyOn(archives, "listCorrupt").mockResolvedValue(corrupt);
  await log.advance(passedMs);
  expect(await ranges()).toEqual(isListed ? [[1, 2]] : INTACT);
  expect(archive.requestAudit).toHaveBeenCalledTimes(row[0] === "a loss" ? 1 : 0);
});

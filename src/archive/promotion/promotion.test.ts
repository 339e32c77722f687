import { describe, expect, test } from "bun:test";
import { ObjectStoreError } from "../../io/index.ts";
import { markCurrent, readCurrent, successorOf } from "../catalog/current-timeline.ts";
import { ArchiveProblem } from "../format/archive-problem.ts";
import { pruneTimeline } from "../retention/prune-archive.ts";
import { discardTimeline } from "../retention/removal.ts";
import {
  OPERATOR,
  restoreOptions,
  ScriptedArchive,
  throwing,
} from "../testing/scripted-archive.ts";
import { endOfTimeline } from "../timeline/timeline-end.ts";
import { promoteTimeline } from "./promote.ts";
import { rollBack } from "./rollback.ts";

const OUTAGE = new ObjectStoreError("the store is down");

const currentOf = async ({ files }) => (await readCurrent(files))?.timeline;
const successor = async ({ files, timeline }) => successorOf(await endOfTimeline(files, timeline));
const promote = (archive, timeline) =>
  archive.finish(promoteTimeline(archive.files, OPERATOR, timeline));
const occupy = ({ store }, name) => store.objects.set(name, new Uint8Array());
const markOther = async ({ files }, timeline) =>
  markCurrent(files, await readCurrent(files), timeline);

describe("a promotion", () => {
  test.each([
    ["there is no timeline", (archive, name) => archive.remove(name)],
    ["no copy of the database", (archive, name) => archive.remove(`${name}/base/`)],
    ["cannot be restored: .*corrupt", (archive, name) => archive.corrupt(`${name}/part/`)],
    ["cannot be restored: .*missing", (archive, name) => archive.remove(`${name}/part/`)],
  ])("changes nothing if it reports %p", async (problem, spoil) => {
    const archive = await ScriptedArchive.create();
    const { timeline } = await archive.fork();
    spoil(archive, timeline);
    await expect(promote(archive, timeline)).rejects.toThrow(new RegExp(problem));
    expect([await currentOf(archive), await successor(archive)]).toEqual([archive.timeline, ""]);
  });

  test.each([true, false])("ends the previous timeline, marked (%p) or not", async (isMarked) => {
    const archive = await ScriptedArchive.create();
    const { timeline } = await archive.fork();
    if (!isMarked) archive.remove("current/");
    expect(await promote(archive, timeline)).toBe(archive.timeline);
    expect([await currentOf(archive), await successor(archive)]).toEqual([timeline, timeline]);
  });

  test("ends a previous timeline whose last object is corrupt", async () => {
    const archive = await ScriptedArchive.create();
    const { timeline } = await archive.fork();
    archive.corrupt("/log/0000000000000002");
    await promote(archive, timeline);
    expect([await currentOf(archive), await successor(archive)]).toEqual([timeline, timeline]);
  });

  test("of the current timeline does not end it", async () => {
    const archive = await ScriptedArchive.create();
    await promote(archive, archive.timeline);
    expect(await successor(archive)).toBe("");
  });

  test("of a replaced timeline skips the revisions of its successor", async () => {
    const archive = await ScriptedArchive.create();
    const copy = await archive.fork();
    await promote(archive, copy.timeline);
    await copy.put("c");
    await promote(archive, archive.timeline);
    expect(await successor(archive)).toBe("");
    expect((await archive.restore({ kind: "newest" })).mark.revision).toBeGreaterThan(1e9);
  });

  test("reports that it has lost a race", async () => {
    const archive = await ScriptedArchive.create();
    const { timeline } = await archive.fork();
    archive.before("create", "current/", () => markOther(archive, archive.timeline));
    await expect(promote(archive, timeline)).rejects.toThrow("at the same time");
  });

  test.each([
    ["another timeline", OUTAGE, true],
    ["another timeline", new RangeError("a fault"), false],
    ["the current timeline", OUTAGE, false],
    ["the first timeline", OUTAGE, false],
  ])("of %s that fails with %p may be half done: %p", async (which, failure, isPartial) => {
    const archive = await ScriptedArchive.create();
    const { timeline } = which === "another timeline" ? await archive.fork() : archive;
    if (which === "the first timeline") archive.remove("current/");
    archive.before("create", "current/", throwing(failure));
    const error = await promote(archive, timeline).catch((thrown) => thrown);
    if (!isPartial) return expect(error).toBe(failure);
    expect(error.message).toContain("partially applied");
    await expect(archive.restore({ kind: "newest" })).rejects.toThrow("was interrupted");
  });
});

describe("a rollback", () => {
  const roll = (archive, revision = 2, timeline = "") => {
    const options = { ...restoreOptions({ kind: "revision", revision }), timeline };
    return archive.finish(rollBack(archive.files, OPERATOR, options));
  };
  const change = ({ cluster }, kind) => cluster.archiveEntry(cluster.changeMemberLocally(kind, 2n));

  test.each([true, false])("replaces the only timeline, marked (%p) or not", async (isMarked) => {
    const archive = await ScriptedArchive.create();
    if (!isMarked) archive.remove("current/");
    const { timeline, mark } = await roll(archive);
    expect([await currentOf(archive), await successor(archive)]).toEqual([timeline, timeline]);
    expect(mark.revision).toBe(2);
  });

  test.each([
    ["the cluster has 2 members", (archive) => change(archive, "add-voter")],
    [
      "the requested state has 2 members",
      async (archive) => {
        await change(archive, "add-voter");
        await archive.cluster.put("c");
        await change(archive, "remove");
        return [4];
      },
    ],
    ["another cluster", async (archive) => [3, (await archive.fork("copy", 6n)).timeline]],
    [
      "no timeline is marked as current",
      async (archive) => {
        await archive.fork();
        archive.remove("current/");
      },
    ],
    [
      "first promote the timeline that production writes to",
      async (archive) => {
        const copy = await archive.fork();
        archive.clock.advance(10_000);
        await copy.put("c");
      },
    ],
    [
      "membership changed while",
      (archive) => archive.before("create", "/base/", () => change(archive, "add-voter")),
    ],
    [
      "the current timeline changed while",
      (archive) => archive.before("create", "/base/", () => markOther(archive, archive.timeline)),
    ],
    [
      "another process started timeline",
      (archive) => archive.before("create", "timelines/", (name) => occupy(archive, name)),
    ],
    [
      "another process wrote to timeline",
      (archive) => archive.before("create", "/log/", (name) => occupy(archive, name)),
    ],
  ])("leaves the timeline in use if it reports %p", async (problem, prepare) => {
    const archive = await ScriptedArchive.create();
    const request = (await prepare(archive)) ?? [];
    await expect(roll(archive, ...request)).rejects.toThrow(problem);
    expect(await successor(archive)).toBe("");
  });

  test("past a corrupt end continues above the revisions that a takeover has skipped", async () => {
    const archive = await ScriptedArchive.create();
    archive.clock.advance(86_400_000);
    const { end } = await archive.takeOver({ keepsRevision: false });
    await archive.cluster.put("c");
    archive.corrupt("/log/0000000000000004");
    await roll(archive);
    const { mark } = await archive.restore({ kind: "newest" });
    expect(mark.revision).toBeGreaterThan(end.takeover.revisionBump + 4);
    expect(await endOfTimeline(archive.files, archive.timeline)).toMatchObject({
      number: 5,
      leaseMs: 3000,
    });
  });

  test("past corruption succeeds if the state has no users", async () => {
    const archive = await ScriptedArchive.create();
    await archive.cluster.put("c");
    archive.corrupt("/log/0000000000000002");
    await expect(archive.restore({ kind: "newest" })).rejects.toThrow(ArchiveProblem);
    expect((await roll(archive)).mark.revision).toBe(2);
  });
});

test("only an expired timeline that is not the current one can be removed", async () => {
  const archive = await ScriptedArchive.create();
  const { files, clock } = archive;
  const copy = await archive.fork();
  const prune = (name, ageMs = 0) => pruneTimeline(files, name, clock.wallMs() - ageMs);
  clock.advance(60_000);
  await expect(prune("0000000000000005-0009")).rejects.toThrow("there is no timeline");
  await expect(discardTimeline(files, archive.timeline)).rejects.toThrow("it is now current");
  await prune(archive.timeline);
  await prune(copy.timeline, 61_000);
  expect(await files.timelines()).toEqual([archive.timeline, copy.timeline]);

  const intact = new Map(archive.store.objects);
  for (const spoil of ["current/", `${archive.timeline}/part/`]) {
    archive.remove(spoil);
    await prune(copy.timeline);
    expect(await files.timelines()).toContain(copy.timeline);
    for (const [name, bytes] of intact) archive.store.objects.set(name, bytes);
  }
  await prune(copy.timeline);
  expect(await files.timelines()).toEqual([archive.timeline]);
});

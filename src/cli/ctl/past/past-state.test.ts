import { expect, spyOn, test } from "bun:test";
import { errCompacted } from "../../../api/index.ts";
import { ArchiveFixture } from "../../../archive/testing/archive-fixture.ts";
import { ArchivingMember } from "../../../archive/testing/archived-log.ts";
import { FaultDisk } from "../../../io/testing/fault-disk.ts";
import * as archived from "./archived-state.ts";
import { archivePlace, lookUp, PastState } from "./past-state.ts";
import { restoreHistory } from "./restore-history.ts";

function place(archive, memberEndpoint, ownEndpoint = "") {
  const flags = { text: (name) => (name === "archive-endpoint" ? ownEndpoint : "") };
  return archivePlace(flags, { archive, archive_endpoint: memberEndpoint }, errCompacted);
}

test("a bearer token is not sent to an endpoint that only the member names", () => {
  const endpoint = "https://store.test";
  for (const archive of ["gs://bucket", "azblob://container"]) {
    expect(() => place(archive, endpoint)).toThrow("pass this URL as --archive-endpoint");
    expect(place(archive, endpoint, endpoint).endpoint).toBe(endpoint);
    expect(place(archive, "").endpoint).toBe("");
  }
  expect(place("s3://bucket", endpoint).endpoint).toBe(endpoint);
});

test("through etcd or its proxy, an archive is read only with a timeline", () => {
  const placeWith = (texts) =>
    archivePlace({ text: (name) => texts[name] ?? "" }, null, errCompacted);
  expect(() => placeWith({})).toThrow(/compacted$/);
  expect(() => placeWith({ archive: "file:///a" })).toThrow("--namespace");
  expect(placeWith({ archive: "file:///a", timeline: "1" }).url).toBe("file:///a");
});

test("a member that has not found its timeline yet gets no history from another one", async () => {
  const flags = { text: () => "" };
  const known = {
    archive: "file:///a",
    archive_endpoint: "",
    archive_timeline: "",
    has_archive: true,
  };
  const place = archivePlace(flags, known, errCompacted);
  const files = { store: { url: place.url } };
  await expect(restoreHistory(files, 1n, place, { timeline: "" })).rejects.toThrow(
    "does not know yet which timeline",
  );
});

test.each([
  ["the timeline is named", (timeline) => ({ timeline, ownTimeline: timeline })],
  ["the archive has another address", () => ({ timeline: "", ownTimeline: null })],
])("an archive that ends before compacted writes is not read, even if %s", async (_, choose) => {
  const fixture = new ArchiveFixture();
  const member = Object.assign(new ArchivingMember(fixture.log), { isLeading: true });
  fixture.write(member);
  await fixture.log.advance(10_000);
  const { timeline, ownTimeline } = choose(member.epoch.timeline);
  const place = { isOwn: false, ownTimeline, compactRevision: 100 };
  const moment = { kind: "time", wallMs: fixture.clock.wallMs() };
  const options = { disk: new FaultDisk(), path: "db", moment, timeline, onProgress: () => {} };
  await expect(restoreHistory(fixture.log.files, 5n, place, options)).rejects.toThrow(
    "has compacted its history",
  );
});

test.each([
  [{ revision: 2e9, compact_revision: 2e9, has_archive: true }, 0],
  [{ revision: 2e9 + 1, compact_revision: 2e9, has_archive: true }, 2e9 + 1],
  [{ revision: 2e9, compact_revision: 2e9, has_archive: false }, 2e9],
  [{ revision: 7, compact_revision: 7, has_archive: true }, 7],
])("the time of a raised revision is left to the archive: %j", async (response, revision) => {
  const session = { client: { history: { revisionAt: async () => response } } };
  expect(await lookUp(session, 1000)).toMatchObject({ revision });
});

test("a state from an archive is not compared by the members' history", async () => {
  const known = { compact_revision: 5, archive: "file:///a", archive_endpoint: "" };
  const session = { client: { history: { revisionAt: async () => known } } };
  using _ = spyOn(archived, "openArchivedState").mockResolvedValue({ revision: 4 });
  const stateAt = (revision) => PastState.open(session, { text: () => "" }, { revision });
  expect((await stateAt(4)).liveSession()).toBeNull();
  expect((await stateAt(5)).liveSession()).toBe(session);
});

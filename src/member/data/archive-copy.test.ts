import { expect, test } from "bun:test";
import { throwing } from "../../archive/testing/scripted-archive.ts";
import { memberPaths } from "../../base/member-paths.ts";
import { ObjectStoreError } from "../../io/index.ts";
import { fetchedPath, StartProblem, setMarker } from "../../storage/index.ts";
import { archivedMember, withOtherEnd } from "../testing/archived-member.ts";
import { copyFromArchive } from "./archive-copy.ts";

const NO_TIMELINE = "no timeline of this member";
const NOT_IN_LOG = "is not in this member's write-ahead log";
const FAULT = new RangeError("a fault of the program");

async function copy(member, parts = {}) {
  const { options, files, disk } = member;
  const usual = { indexMin: 3, obstacle: () => null, isCancelled: () => false };
  const copying = copyFromArchive({ options, openArchive: async () => files, ...usual, ...parts });
  const reason = await member.finish(copying);
  expect(disk.exists(fetchedPath(memberPaths("/data", "")))).toBe(reason === null);
  return reason ?? "copied";
}

const takeOver = (member) => member.takeOver();
const addMember = ({ cluster }) =>
  cluster.archiveEntry(cluster.changeMemberLocally("add-voter", 2n));

// Each row has the stored epoch or null, a change of the archive, and the member's part of the entries.
test.each([
  ["its own timeline", "copied", {}],
  ["its own timeline, with later entries", "copied", {}, ({ cluster }) => cluster.putLocally("c")],
  [
    "a log that begins after the archive",
    "copied",
    {},
    ({ cluster }) => cluster.putLocally("c"),
    (entries) => entries.slice(-1),
  ],
  ["a forked log", NOT_IN_LOG, {}, undefined, withOtherEnd],
  ["a shorter log", NOT_IN_LOG, {}, undefined, (entries) => entries.slice(0, -1)],
  ["another timeline of the same name", NO_TIMELINE, { timelineId: "other" }],
  ["a takeover", "another instance has taken over", {}, takeOver],
  [
    "a takeover during the download",
    "another instance has taken over",
    {},
    (member) => member.before("read", "/part/", () => member.takeOver()),
  ],
  ["no stored timeline", "copied", null],
  ["a timeline that is gone", "copied", { timeline: "0000000000000005-0000" }],
  ["no stored timeline, and a forked log", NO_TIMELINE, null, undefined, withOtherEnd],
  ["no stored timeline, and a takeover", NO_TIMELINE, null, takeOver],
  ["no stored timeline, and a change of members", "copied", null, addMember],
  [
    "no stored timeline, and a change of members before a takeover",
    NO_TIMELINE,
    null,
    (member) => addMember(member).then(() => member.takeOver()),
  ],
  [
    "no stored timeline, after --force-new-cluster",
    NO_TIMELINE,
    null,
    ({ disk }) => setMarker("/data", "isForkPending", disk),
  ],
  ["an empty archive", NO_TIMELINE, null, ({ store }) => store.objects.clear()],
  [
    "a current timeline that is gone",
    NO_TIMELINE,
    null,
    (member) => member.remove(member.timeline),
  ],
  [
    "an outage of its own timeline",
    "the store is down",
    {},
    (member) => member.before("list", "/log/", throwing(new ObjectStoreError("the store is down"))),
  ],
])("a member with %s: %s", async (_, expected, epoch, change = () => {}, select = (all) => all) => {
  const member = await archivedMember();
  await change(member);
  member.writeLog(select(member.cluster.entries));
  if (epoch !== null) member.writeEpoch(epoch);
  expect(await copy(member)).toContain(expected);
});

test.each([
  ["does not have entry 4 yet", { indexMin: 4 }],
  ["no memory", { obstacle: () => "no memory" }],
  ["the member is stopping", { isCancelled: () => true }],
  ["a wrong flag", { openArchive: throwing(new StartProblem("a wrong flag")) }],
])("no copy is made for the reason %p", async (expected, parts) => {
  const member = await archivedMember();
  member.writeLog();
  member.writeEpoch();
  expect(await copy(member, parts)).toContain(expected);
});

test("a copy that ends before the entry that was compared is not used", async () => {
  const member = await archivedMember();
  member.cluster.putLocally("c");
  member.writeLog(member.cluster.entries.slice(-1));
  member.writeEpoch();
  const obstacle = () => member.remove("/log/0000000000000002") ?? null;
  expect(await copy(member, { obstacle })).toBe("the restore ended at entry 2 instead of 3");
});

test("a member's own log makes up for the lost end of its archive", async () => {
  const member = await archivedMember();
  await member.cluster.put("c");
  await member.cluster.writeBase();
  member.remove("/part/0000000000000004");
  member.remove("/log/0000000000000003");
  member.writeLog(member.cluster.entries.slice(-1));
  member.writeEpoch();
  expect(await copy(member)).toBe("copied");
});

test("a fault of the program is not taken for an unusable archive", async () => {
  const copying = copy(await archivedMember(), { openArchive: throwing(FAULT) });
  await expect(copying).rejects.toBe(FAULT);
});

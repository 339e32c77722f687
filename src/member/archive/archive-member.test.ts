// What a start passes on to the archiver and the witness of a whole member.

import { expect, spyOn, test } from "bun:test";
import { ArchiveFiles } from "../../archive/format/archive-files.ts";
import { TEST_TOOLS } from "../../archive/testing/archived-log.ts";
import { OPERATOR, ScriptedArchive } from "../../archive/testing/scripted-archive.ts";
import { beginEpoch } from "../../archive/timeline/begin-epoch.ts";
import { endOfTimeline } from "../../archive/timeline/timeline-end.ts";
import { FaultStore } from "../../io/testing/fault-store.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { Member } from "../../server/index.ts";
import { MemberWorld } from "../../server/testing/member-world.ts";
import { openFiles } from "../../server/wiring/member-state.ts";
import { readMarkers } from "../../storage/index.ts";
import { policyOf } from "../policy.ts";
import { RunningMember } from "../running-member.ts";
import { makeConfig, noGivenFlags } from "../settings/index.ts";
import { MemberArchive } from "./archive-member.ts";
import * as inodes from "./directory-inode.ts";
import { readEpoch } from "./epoch-file.ts";

const ROUNDS_MAX = 50;

async function startOn(store, { embedding, start, extra }) {
  const world = new MemberWorld({ random: new SeededRandom(1), ...extra });
  const options = world.options();
  const files = new ArchiveFiles(store, TEST_TOOLS, world.clock);
  const config = { ...makeConfig(noGivenFlags()).config, archive: "s3://bucket" };
  const exits = [];
  const log = { named: () => world.logger };
  const host = { embedding, log, fail: (error) => exits.push(error) };
  const environment = { config, openArchive: async () => ({ files }) };
  const archive = new MemberArchive(environment, options, host, policyOf(config, host));
  await archive.open();
  const instance = { ...OPERATOR, id: "member" };
  archive.finishTakeover({ instance, epoch: null, needsArchive: false, ...start });
  world.member = new Member(options, openFiles(options));
  archive.attach(new RunningMember(config, host, { member: world.member }));
  world.member.start(() => {});
  const runUntil = async (isDone) => {
    for (let round = 0; round < ROUNDS_MAX && !isDone(); round++) await world.settle();
    expect(isDone()).toBe(true);
  };
  return { world, files, exits, runUntil };
}

test("a directory that has started without a check leaves another store's archive alone", async () => {
  const { store } = await ScriptedArchive.create();
  const names = () => [...store.objects.keys()].filter((name) => name.startsWith("timelines/"));
  const before = names();
  const start = { epoch: { timeline: "0000000000000006-0001", epoch: 0 }, startsEarly: true };
  const { world, runUntil } = await startOn(store, { embedding: "opened", start });
  const isRejection = ({ fields }) => `${fields.error}`.includes("has the data of another store");
  await runUntil(() => world.logger.lines.some(isRejection));
  expect([names(), before.length > 0]).toEqual([before, true]);
});

test.each([
  ["a program's directory", true, "opened"],
  ["a server", false, undefined],
])("after a takeover, %s plans a timeline of its own: %p", async (_, keepsData, embedding) => {
  const { world, files, exits, runUntil } = await startOn(new FaultStore(), { embedding });
  const epoch = () => readEpoch(world.disk, "/data/member");
  await runUntil(() => epoch() !== null);
  const end = await endOfTimeline(files, epoch().timeline);
  await beginEpoch(files, OPERATOR, end, { keepsRevision: true, check() {} });
  world.put("a");
  await runUntil(() => exits.length > 0);
  expect(readMarkers("/data", world.disk).isForkPending).toBe(keepsData);
  expect(epoch().takenOver === undefined).toBe(keepsData);
});

test.each([
  ["a program's directory", "7", "opened"],
  ["a server", undefined, undefined],
])("%s records the inode that tells it from its copies: %p", async (_, inode, embedding) => {
  using _inode = spyOn(inodes, "lastingInodeOf").mockReturnValue("7");
  const { world, runUntil } = await startOn(new FaultStore(), { embedding });
  const epoch = () => readEpoch(world.disk, "/data/member");
  await runUntil(() => epoch() !== null);
  expect(epoch().inode).toBe(inode);
});

test("a witness allows no failover until the archive has been read", async () => {
  const store = new FaultStore();
  store.faults = { next: () => "refused" };
  const initialCluster = "one=http://localhost:2380,two=http://localhost:2381";
  const extra = { witness: new FaultStore(), initialCluster };
  const { world, runUntil } = await startOn(store, { extra });
  const view = () => world.member.edge.witness.view();
  await runUntil(() => view().message.includes("cannot compare its log with the archive"));
  store.faults = {};
  await runUntil(() => view().state === "waiting");
});

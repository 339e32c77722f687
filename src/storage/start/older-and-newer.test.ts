import { expect, test } from "bun:test";
import { utf8 } from "../../base/bytes.ts";
import { NewerFormat } from "../../base/newer-format.ts";
import { openTestDatabase } from "../../database/testing/open-test-database.ts";
import type { FaultDisk } from "../../io/testing/fault-disk.ts";
import { SeededRandom } from "../../io/testing/seeded-random.ts";
import { StateFixture } from "../../server/snapshots/testing/state-fixture.ts";
import { RandomEntries } from "../../server/testing/random-entries.ts";
import { newWorld, testMemberOptions } from "../../server/testing/stand-ins.ts";
import { CommandKind, encodeCommand } from "../../state/machine/index.ts";
import { WriteAheadLog } from "../../wal/index.ts";
import { bootstrap } from "./bootstrap.ts";

const DATABASE = "/data/member/snap/db";
const LOG = "/data/member/wal";

function contents(disk: FaultDisk): Uint8Array[] {
  const names = disk.list(LOG).filter((name) => name.endsWith(".wal"));
  return [DATABASE, ...names.map((name) => `${LOG}/${name}`)].map((path) => disk.contents(path));
}

function entryOf(kind: number, index: number) {
  return { term: 1, index, kind: 0, data: encodeCommand(kind, 1, 0, "", 0, new Uint8Array(0)) };
}

/** Releases before 0.4.0 reject a log with a minimum release record, because they do not know its kind. */
function keepsOutOlderReleases(disk: FaultDisk): boolean {
  return contents(disk)
    .slice(1)
    .some((segment) => Buffer.from(segment).includes("0.4.0"));
}

/** Returns a new member's disk. The member was created but never ran. */
function stopped() {
  const world = newWorld();
  const { database, wal } = bootstrap(testMemberOptions(world.disk, world.clock));
  database.close();
  wal.close();
  return world;
}

test("a state that needs a later release is refused by its version, before anything changes", () => {
  const { disk, clock } = stopped();
  const database = openTestDatabase(disk, DATABASE);
  database.put("cluster", utf8("cairnNeeds"), utf8("999 9.9.9"));
  database.commitNow();
  database.close();
  const before = contents(disk);
  const start = () => bootstrap(testMemberOptions(disk, clock));
  expect(start).toThrow(NewerFormat);
  expect(start).toThrow("install cairn 9.9.9 or later");
  expect(contents(disk)).toEqual(before);
});

test("a log that needs a later release is rejected before any file changes", () => {
  const { disk, clock } = stopped();
  const { log } = WriteAheadLog.open({ disk, directory: LOG }, 0);
  log.requireRelease({ newestCommand: 999, version: "9.9.9" });
  log.append([entryOf(999, log.lastIndex() + 1)], null);
  log.close();
  disk.open(`${LOG}/next.tmp`, { create: true }).close();
  const before = [disk.list(LOG), contents(disk)];
  expect(() => bootstrap(testMemberOptions(disk, clock))).toThrow("install cairn 9.9.9 or later");
  expect([disk.list(LOG), contents(disk)]).toEqual(before);
});

test.each<[keyof typeof CommandKind, boolean]>([
  ["put", false],
  ["settingSet", false],
  ["clusterSizeSet", false],
  ["restore", true],
  ["raiseRevision", true],
  ["deadlineGrant", true],
  ["deadlineUpdate", true],
  ["idempotentWrite", true],
])("a log with an unapplied %s keeps out release 0.3.0: %p", (name, isKeptOut) => {
  const { disk, clock } = stopped();
  const { database, wal } = bootstrap(testMemberOptions(disk, clock));
  const index = wal.lastIndex();
  wal.append([entryOf(CommandKind[name], index + 1), entryOf(CommandKind.put, index + 2)], null);
  wal.close();
  database.close();
  expect(keepsOutOlderReleases(disk)).toBe(isKeptOut);
  expect(bootstrap(testMemberOptions(disk, clock)).entries.at(-1)?.index).toBe(index + 2);
});

test.each([
  [CommandKind.clusterSizeSet, false],
  [CommandKind.idempotentWrite, true],
])("a received snapshot after a command of kind %i keeps out 0.3.0: %p", (kind, isKeptOut) => {
  const [leader, follower] = [newWorld(), newWorld()].map(({ disk }) => new StateFixture(disk));
  leader.state.membership.neededRelease.note(kind);
  for (const entry of new RandomEntries(new SeededRandom(3), 2).take(5)) leader.apply(entry);
  const sent = leader.send();
  const answer = follower.receive(sent);
  follower.settle();
  expect(answer.accepted).toBe(true);
  follower.install(sent.message.snapshot, () => {});
  expect(keepsOutOlderReleases(follower.disk)).toBe(isKeptOut);
});

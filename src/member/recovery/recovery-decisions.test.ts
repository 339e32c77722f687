// Everything that must keep a member from accepting a request to recover the quorum.

import { expect, test } from "bun:test";
import { setImmediate } from "node:timers/promises";
import { utf8 } from "../../base/bytes.ts";
import {
  RECOVERY_ACCEPTED,
  RECOVERY_EXPIRY,
  RECOVERY_PREVIEW,
  RECOVERY_REQUEST,
} from "../../base/member-paths.ts";
import { DiskError, MemoryDisk } from "../../io/index.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { testMemberOptions } from "../../server/testing/stand-ins.ts";
import { checkManualPeers } from "./manual-peers.ts";
import { RecoveryFiles } from "./recovery-files.ts";
import { HAS_LEADER, watchRequests } from "./watch-requests.ts";

const pathOf = (name) => `/data/member/${name}`;

/** A member without a leader, which is connected to one of its two peers and has received a request. */
function survivor() {
  const [clock, disk] = [new SimClock(), new MemoryDisk()];
  const world = {
    clock,
    disk,
    leader: 0n,
    connected: [2n],
    peerEnd: { lastTerm: 2, lastIndex: 9 },
  };
  const transport = {
    activeSinceMs: (id) => (world.connected.includes(id) ? 0 : Number.NaN),
    request(id, _name, _body, _timeoutMs, respond) {
      const end = id === 2n ? world.peerEnd : { lastTerm: 3, lastIndex: 1 };
      respond({ status: 0, body: utf8(JSON.stringify({ ...end, name: `m${id}` })) });
    },
  };
  const members = [1n, 2n, 3n].map((id) => ({ id, name: `m${id}`, peerUrls: [`http://m${id}`] }));
  const raft = { commit: 9, lastIndex: 9, lastTerm: 2, configuration: { voters: [1n, 2n, 3n] } };
  const member = {
    memberId: 1n,
    edge: { witness: null },
    options: testMemberOptions(disk, clock, { transport }),
    node: { leader: () => world.leader, raft, entriesFrom: () => [] },
    state: { membership: { members: () => members }, store: { revision: () => 5 } },
  };
  disk.makeDirectory("/data/member");
  for (const name of [RECOVERY_REQUEST, `${RECOVERY_EXPIRY}${clock.wallMs() + 60_000}`]) {
    disk.open(pathOf(name), { create: true }).close();
  }
  return Object.assign(world, { member, raft });
}

const nothing = () => {};
const lead = (world) => {
  world.leader = 2n;
};

// The first change precedes the request, and the second one happens while the peers are checked.
test.each([
  ["nothing stands in the way", "accepted", nothing, nothing],
  ["it has a leader", HAS_LEADER, lead, () => "the peers are not asked"],
  ["a leader is elected meanwhile", HAS_LEADER, nothing, lead],
  ["its log grows meanwhile", HAS_LEADER, nothing, ({ raft }) => void raft.lastIndex++],
  [
    "it is a learner that remembers a leader",
    "accepted",
    (world) => lead(world) ?? world.raft.configuration.voters.shift(),
    nothing,
  ],
  [
    "a peer has a quorum",
    "m3 (http://m3) has a quorum",
    nothing,
    ({ member }) => checkManualPeers(async (url) => url === "http://m3", member),
  ],
  ["a peer has a longer log", "m2", ({ peerEnd }) => peerEnd.lastIndex++, nothing],
  [
    "a peer with a later log connects meanwhile",
    "m3",
    nothing,
    ({ connected }) => void connected.push(3n),
  ],
  [
    "it has no data",
    "has no data",
    ({ raft, connected }) => Object.assign(raft, { commit: 0, lastIndex: 0 }) && connected.pop(),
    nothing,
  ],
  [
    "it is a preview",
    "undecided",
    ({ disk }) => disk.rename(pathOf(RECOVERY_REQUEST), pathOf(RECOVERY_PREVIEW)),
    nothing,
  ],
  [
    "a request follows a preview",
    "its own check",
    ({ disk }) => disk.rename(pathOf(RECOVERY_REQUEST), pathOf(RECOVERY_PREVIEW)),
    ({ disk }, isPreview) =>
      isPreview ? disk.open(pathOf(RECOVERY_REQUEST), { create: true }).close() : "its own check",
  ],
  ["it is withdrawn", "undecided", nothing, ({ disk }) => disk.remove(pathOf(RECOVERY_REQUEST))],
])("if %s, the result of a request is %p", async (_, expected, before, meanwhile) => {
  const world = survivor();
  const { member, clock, disk } = world;
  before(world);
  const endMs = clock.monotonicMs() + 15_000;
  const watching = watchRequests({
    member,
    archive: null,
    isStopping: () => clock.monotonicMs() > endMs,
    checkPeers: async (isPreview) => (await meanwhile(world, isPreview)) ?? null,
  });
  while (Bun.peek.status(watching) === "pending") {
    clock.advance(250);
    await setImmediate();
  }
  const isAccepted = expected === "accepted";
  expect((await watching)?.removedIds).toEqual(isAccepted ? [2n, 3n] : undefined);
  expect(disk.exists(pathOf(RECOVERY_ACCEPTED))).toBe(isAccepted);
  const reason = member.options.logger.lines.find(({ fields }) => fields.reason)?.fields.reason;
  expect(reason ?? (isAccepted ? "accepted" : "undecided")).toContain(expected);
});

test("the plan lists the members by name, and names the holder of a witness", async () => {
  const { member, clock } = survivor();
  const members = member.state.membership.members().reverse();
  member.state.membership.member = (id) => members.find((each) => each.id === id);
  member.edge.witness = { view: () => ({ state: "held", holder: 3n }) };
  const parts = { member, archive: null, isStopping: () => false, checkPeers: async () => null };
  const watching = watchRequests(parts);
  while (Bun.peek.status(watching) === "pending") {
    clock.advance(250);
    await setImmediate();
  }
  const { plan } = member.options.logger.lines.find(({ fields }) => fields.plan).fields;
  expect(plan).toMatch(/Members to remove: m2, m3\..*m3 holds the witness/);
});

test.each([
  ["accept", "rename"],
  ["reject", "remove"],
])("%s ignores a failure of %s only if the command has withdrawn the request", (method, call) => {
  const failure = new DiskError(call, "", "EIO", "failed");
  for (const isWithdrawn of [true, false]) {
    const { disk, member } = survivor();
    const remove = disk.remove.bind(disk);
    disk[call] = (path) => {
      if (isWithdrawn) remove(path);
      throw failure;
    };
    const decide = () => new RecoveryFiles(member.options)[method]("a reason");
    if (isWithdrawn) expect(decide()).toBeFalsy();
    else expect(decide).toThrow(failure);
  }
});

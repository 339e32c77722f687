import { expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { CommandKind, encodeCommand } from "../../state/machine/index.ts";
import { recordPlannedRaise } from "../../storage/start/restored-revision.ts";
import { FakeNode } from "../testing/fake-node.ts";
import { MemberWorld } from "../testing/member-world.ts";
import { raiseWhenElected } from "./first-raise.ts";

const { put, raiseRevision, memberAttributesSet } = CommandKind;
const APPLIED = 3;

/** Returns a restored member whose log has unapplied commands of these kinds. */
function restoredMember({ revision = 100, unapplied = [], firstLoaded = APPLIED + 1 }) {
  const log = [...unapplied];
  const raises = [];
  const node = Object.assign(new FakeNode(), {
    storage: { firstLoadedIndex: () => firstLoaded },
    appliedIndex: () => APPLIED,
    lastIndex: () => APPLIED + log.length,
    commandAt: (index) => encodeCommand(log[index - APPLIED - 1], 1, 0, "", 0, EMPTY_BYTES),
  });
  const proposer = {
    proposeAsLeader(kind, _, request) {
      raises.push(request.revision);
      return log.push(kind) > 0;
    },
  };
  const store = { revision: () => revision };
  raiseWhenElected(
    { node, store, proposer, logger: new RecordingLogger() },
    { from: 100, to: 130 },
  );
  return { node, raises };
}

test("only a leader raises the revision, at once and only once", () => {
  const { node, raises } = restoredMember({ unapplied: [memberAttributesSet] });
  node.become(2, 9n);
  expect(raises).toEqual([]);
  node.become(3, node.memberId, false);
  expect(raises).toEqual([30]);
  node.tell();
  node.become(4, node.memberId);
  expect(raises).toEqual([30]);
});

test.each([
  ["has applied a smaller raise of another member", { revision: 120 }],
  ["has applied a write", { revision: 101 }],
  ["has a raise in its log", { unapplied: [raiseRevision, memberAttributesSet] }],
  ["has a write in its log", { unapplied: [memberAttributesSet, put] }],
  ["has not loaded all of its unapplied log", { firstLoaded: APPLIED + 2 }],
])("a leader that %s leaves the revision alone", (_, state) => {
  const { node, raises } = restoredMember(state);
  node.become(2, node.memberId);
  expect(raises).toEqual([]);
});

test("a member finds the raise beside its log, and applies it at only one start", () => {
  const world = new MemberWorld().start();
  world.put("k");
  world.run();
  recordPlannedRaise(world.disk, world.options().walDirectory, { from: 2, to: 5000 });
  for (let start = 0; start < 2; start++) {
    world.stop();
    expect(world.start().member.state.store.revision()).toBe(5000);
  }
});

// Tests when a leader tells its followers of commits. Under load the next entries carry the commit
// index, because a separate message would cost each follower as much as a batch of entries.
import { expect, test } from "bun:test";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { NoPeers } from "../../peer/testing/no-peers.ts";
import { ENTRY_COMMAND, ENTRY_MEMBERSHIP, type Message } from "../../raft/index.ts";
import { newTestLoop } from "../testing/test-loop.ts";
import { newTestNode, SELF } from "../testing/test-node.ts";

const OTHER = 8n;
const THIRD = 9n;

class RecordingPeers extends NoPeers {
  readonly sent: Message[] = [];

  override send(messages: readonly Message[] = []): void {
    this.sent.push(...messages);
  }
}

function setup() {
  const clock = new SimClock();
  const voters = [SELF, OTHER, THIRD];
  const node = newTestNode(clock, { voters, preVote: false, commitsWait: true });
  const transport = new RecordingPeers();
  const { loop } = newTestLoop({
    clock,
    node,
    transport,
    apply: ({ index, kind }) => {
      if (kind === ENTRY_MEMBERSHIP) loop.applyMembership(index, { kind: "remove", member: SELF });
      return true;
    },
  });
  const settle = () => {
    while (clock.runNext(clock.monotonicMs()));
  };
  const receive = (...messages: Message[]) => {
    loop.receive(messages);
    settle();
  };
  loop.start();
  node.raft.campaign();
  settle();
  const header = { to: SELF, term: node.raft.term } as const;
  const vote = { kind: "vote-response", granted: true, commit: 0, commitTerm: 0 } as const;
  receive({ ...vote, ...header, from: OTHER });
  /** Reports that the followers have everything up to the index. */
  const accept = (index: number, followers = [OTHER, THIRD]): void => {
    const accepted = { kind: "append-accepted", ...header, index } as const;
    receive(...followers.map((from) => ({ ...accepted, from })));
  };
  accept(1);
  clock.advance(2);
  transport.sent.length = 0;
  /**
   * Returns the messages sent since the last call, each as recipient, content and commit index. The
   * content is the number of entries, or "notice" for a heartbeat that asks for no response.
   */
  const appends = () =>
    transport.sent.splice(0).flatMap((each) => {
      if (each.kind === "append") return [[each.to, each.entries.length, each.commit]];
      return each.kind === "heartbeat" && each.tick === 0 ? [[each.to, "notice", each.commit]] : [];
    });
  return { clock, node, loop, transport, settle, accept, appends };
}

test("RaftLoop tells of a commit after a millisecond, unless entries told it by then", () => {
  const { clock, loop, settle, accept, appends } = setup();
  const write = (): void => {
    loop.propose(ENTRY_COMMAND, new Uint8Array(10));
    settle();
  };
  write();
  appends();
  accept(2);
  clock.advance(0.9);
  expect(appends()).toEqual([]);
  write();
  accept(3);
  expect(appends()).toEqual([
    [OTHER, 1, 2],
    [THIRD, 1, 2],
  ]);
  // The delay of the first commit has passed, that of the second has just begun.
  clock.advance(0.2);
  expect(appends()).toEqual([]);
  clock.advance(1);
  expect(appends()).toEqual([
    [OTHER, "notice", 3],
    [THIRD, "notice", 3],
  ]);
  clock.advance(50);
  expect(appends()).toEqual([]);
});

test("RaftLoop tells each follower of a quiet cluster as soon as it has acknowledged the commit", () => {
  const { clock, loop, settle, accept, appends } = setup();
  clock.advance(10);
  loop.propose(ENTRY_COMMAND, new Uint8Array(10));
  settle();
  appends();
  accept(2, [OTHER]);
  expect(appends()).toEqual([[OTHER, "notice", 2]]);
  clock.advance(5);
  expect(appends()).toEqual([]);
  accept(2, [THIRD]);
  expect(appends()).toEqual([[THIRD, "notice", 2]]);
  clock.advance(50);
  expect(appends()).toEqual([]);
});

// If the remaining members are no majority while the removed leader still counts, nobody else could
// tell them of the commit.
test("RaftLoop tells the others that the leader's own removal is committed, before it leads no longer", () => {
  const { node, loop, settle, accept, appends } = setup();
  node.raft.proposeMembershipChange({ kind: "remove", member: SELF }, new Uint8Array(10));
  loop.wake();
  settle();
  expect(node.raft.role).toBe("leader");
  appends();
  accept(2, [OTHER]);
  expect(node.raft.role).toBe("follower");
  expect(appends()).toEqual([
    [OTHER, "notice", 2],
    [THIRD, 0, 2],
  ]);
});

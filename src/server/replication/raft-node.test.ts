import { expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { silentLogger } from "../../io/index.ts";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { RAFT_DEFAULTS } from "../../raft/index.ts";
import { heartbeat } from "../../raft/testing/test-messages.ts";
import { newTestLoop } from "../testing/test-loop.ts";
import { newTestNode, SELF } from "../testing/test-node.ts";
import { RaftNode } from "./raft-node.ts";

function setup() {
  const clock = new SimClock();
  const logger = new RecordingLogger();
  const node = newTestNode(clock, { voters: [SELF, 8n, 9n], logger });
  const news = [];
  node.onLeadership((each) => news.push(each));
  const follow = (from, term) => {
    clock.stand(100);
    node.raft.step(heartbeat({ from, to: 7, term }));
    node.noteChanges();
  };
  const lines = () => logger.lines.filter(({ fields }) => fields.logger !== "raft");
  return { node, news, follow, lines };
}

test("listeners hear of each new term or leader once, and only new leaders are counted", () => {
  const { node, news, follow, lines } = setup();
  for (const [leader, term] of [
    [8, 2],
    [8, 2],
    [9, 3],
    [9, 4],
  ])
    follow(leader, term);
  expect(news.map(({ leader, term }) => `${leader} in ${term}`)).toEqual([
    "8 in 2",
    "9 in 3",
    "9 in 4",
  ]);
  expect(node).toMatchObject({
    leaderChanges: 2,
    leaderSinceMs: 1300,
    leaderlessSinceMs: Infinity,
  });
  expect(lines()[1]).toMatchObject({
    message: "elected leader",
    fields: { "local-member-id": SELF, term: 3, leader: "9" },
  });
});

test("a member that is down is logged only if it was the leader", () => {
  const { node, news, follow, lines } = setup();
  follow(8, 2);
  node.reportDown(9n, [8n]);
  node.reportDown(8n, [9n]);
  node.noteChanges();
  const fields = { "local-member-id": SELF, term: 2, "old-leader": "8" };
  expect(lines().slice(1)).toEqual([
    { level: "warn", message: "the leader is down; starting a fast failover", fields },
    { level: "info", message: "lost leader", fields },
  ]);
  expect([news.at(-1), node.leaderlessSinceMs]).toEqual([
    { term: 2, leader: 0n, isLeading: false },
    1100,
  ]);
});

test("a new leader neither counts as leading nor reads before it has applied its first entry", () => {
  const clock = new SimClock();
  const node = newTestNode(clock);
  let [limit, isLeading] = [0, null];
  const { loop } = newTestLoop({ clock, node, transport: {}, applyLimit: () => limit });
  node.onLeadership((news) => {
    isLeading = news.isLeading;
  });
  node.raft.campaign();
  loop.start();
  clock.advance(0);
  expect([node.commit(), isLeading, node.canReadNow()]).toEqual([1, false, false]);
  limit = 1;
  loop.applyMore();
  clock.advance(100);
  expect([isLeading, node.canReadNow(), clock.pendingCount]).toEqual([true, true, 0]);
  expect(loop.tickDelayMs()).toBeUndefined();
});

/** Returns a node that starts with ten committed entries, of which the database has the first `applied`. */
function restarted(applied) {
  const node = new RaftNode({
    storage: {
      memberId: SELF,
      hardState: { term: 1, vote: 0n, commit: 10 },
      previous: { index: 0, term: 0 },
      unloaded: null,
      baseIndex: 2,
      entries: Array.from({ length: 10 }, (_, i) => ({
        index: i + 1,
        term: 1,
        kind: 0,
        data: EMPTY_BYTES,
      })),
      configuration: { voters: [SELF], learners: [] },
      database: { appliedIndex: () => applied, appliedTerm: () => 1, sizeBytes: () => 0 },
    },
    settings: { ...RAFT_DEFAULTS, random: () => 0 },
    logger: silentLogger,
  });
  node.storage.loading = {};
  return node;
}

test("after a start, the database serves as the snapshot, and only later entries are backlog", () => {
  const node = restarted(4);
  const { storage, raft } = node;
  expect(storage.snapshot()).toEqual({ index: 4, term: 1, configuration: raft.configuration });
  expect([storage.baseIndex(), node.backlogBytes()]).toEqual([2, 6 * storage.bytesOf(1)]);
});

test.each([
  ["nothing that is durable", {}, 9, 9],
  ["what is not durable", { durable: 5 }, 6, 6],
  ["what raft has not seen applied", { applied: 6 }, 7, 7],
  ["the latest entries", { entriesKept: 4 }, 6, 6],
  ["what a reader needs", { needed: 3 }, 4, 4],
  ["on disk what a reader needs but does not fit", { needed: 3, fitting: 4 }, 4, 7],
  ["on disk what a returning member may need", { wanted: 3 }, 4, 9],
])("a compaction keeps %s", (_, facts, firstIndex, firstLoadedIndex) => {
  const {
    applied = 9,
    durable = 8,
    needed = Infinity,
    wanted = Infinity,
    entriesKept = 0,
    fitting = 10,
  } = facts;
  const node = restarted(1);
  const { storage, raft } = node;
  raft.takeReady();
  node.applied(applied);
  const bytesMax = fitting * storage.bytesOf(1);
  node.compact({ index: durable, term: 1 }, needed, wanted, {
    entriesKept,
    bytesKept: bytesMax,
    bytesMax,
  });
  expect([storage.firstIndex(), storage.firstLoadedIndex(), storage.snapshot()]).toEqual([
    firstIndex,
    firstLoadedIndex,
    { index: durable, term: 1, configuration: raft.configuration },
  ]);
});

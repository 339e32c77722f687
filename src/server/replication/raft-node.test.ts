import { expect, test } from "bun:test";
import { RecordingLogger } from "../../io/testing/recording-logger.ts";
import { SimClock } from "../../io/testing/sim-clock.ts";
import { heartbeat } from "../../raft/testing/test-messages.ts";
import { newTestLoop } from "../testing/test-loop.ts";
import { newTestNode, SELF } from "../testing/test-node.ts";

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

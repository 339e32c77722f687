import { expect, mock, test } from "bun:test";
import { LinkTest } from "./link-test.ts";

const [SLOW, FAST] = [1, 1000];
const REQUEST = { testId: 7, probeBytes: 32_768, sinceHandoverMs: Infinity };

/** Returns a voter whose probes have measured that rate. `reports` has those of the others, and member 1 leads. */
function probed(rate) {
  const reports = { 1: REQUEST };
  const raft = { configuration: { voters: [1n, 2n, 3n] }, deferCampaigns: mock() };
  const parts = {
    node: { memberId: 2n, raft, isLeader: () => false, leader: () => 1n },
    meter: { test: {} },
    timeouts: { electionTimeoutMs: 1000, requestTimeoutMs: 7000 },
    transport: { probeRates: (_, { done }) => done({ sendRate: rate, exchangeRate: rate }) },
  };
  const links = new LinkTest(parts, { of: (id) => reports[id] });
  links.advance();
  return { links, reports, raft, meter: parts.meter };
}

test.each([
  [SLOW, FAST, 1],
  [FAST, FAST, 0],
  [SLOW, SLOW, 0],
  [SLOW, -1, 0],
])("a voter with the rate %p defers to a successor with %p: %p", (own, exchangeRate, count) => {
  const [leader, voter] = [probed(SLOW), probed(own)];
  leader.reports[3] = { exchangeRate };
  leader.links.noteSuccessor(3n);
  voter.links.advance();
  expect(voter.raft.deferCampaigns).not.toHaveBeenCalled();
  voter.reports[1] = { ...leader.meter.test, sinceHandoverMs: 0 };
  voter.links.advance();
  voter.links.advance();
  expect(voter.raft.deferCampaigns).toHaveBeenCalledTimes(count);
});

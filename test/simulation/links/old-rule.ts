/** Makes a member resign by the rule of release 0.8.0, and exchange only what that release does with its peers. */
import { majorityOf } from "../../../src/base/majority.ts";

/** The released format. It must not follow changes of the source. */
const FIELDS = [
  "stalledMs",
  "losingMs",
  "sinceSuccessMs",
  "availableMs",
  "sinceHandoverMs",
  "handoverCount",
];

export function useOldRule(member): void {
  const { meter, reports, links, timeouts } = member.parts.progress;
  exchangeOldReports(member);
  links.advance = () => oldHandover(meter.measurements(reports.all()), timeouts.requestTimeoutMs);
}

function exchangeOldReports({ node, parts, options }): void {
  const { clock, transport, electionTimeoutMs } = options;
  const { meter, reports } = parts.progress;
  const received = new Map();
  const encoded = () => {
    const body = Buffer.alloc(8 * FIELDS.length);
    for (const [at, field] of FIELDS.entries()) body.writeDoubleBE(meter.report()[field], 8 * at);
    return body;
  };
  const receive = (from, body) => {
    const entries = FIELDS.map((field, at) => [field, Buffer.from(body).readDoubleBE(8 * at)]);
    entries.push(["voter", from]);
    const untilMs = clock.monotonicMs() + 2 * electionTimeoutMs;
    received.set(from, { report: Object.fromEntries(entries), untilMs });
  };
  parts.peerRequests.register("progress", (from, body, respond) => {
    receive(from, body);
    respond({ status: 0, body: encoded() });
  });
  reports.of = (voter) =>
    clock.monotonicMs() < received.get(voter)?.untilMs ? received.get(voter).report : undefined;
  let nextMs = 0;
  reports.send = () => {};
  reports.tick = () => {
    const known = [meter.report(), ...(node.isLeader() ? reports.all() : [])];
    const isFailing = known.some((each) => each.stalledMs > 0 || each.losingMs > 0);
    if (!isFailing || clock.monotonicMs() < nextMs) return;
    nextMs = clock.monotonicMs() + electionTimeoutMs / 2;
    for (const voter of node.raft.configuration.voters) {
      if (voter === node.memberId || !(node.isLeader() || voter === node.leader())) continue;
      const done = (answer) => answer?.status === 0 && receive(voter, answer.body);
      transport.request(voter, "progress", encoded(), 2 * electionTimeoutMs, done);
    }
  };
}

function oldHandover({ own, others, voterCount, leadingMs }, timeoutMs: number) {
  const [reports, quorum] = [[own, ...others], majorityOf(voterCount)];
  const sinceSuccessMs = Math.min(...reports.map((each) => each.sinceSuccessMs));
  const isStalled =
    sinceSuccessMs >= timeoutMs && reports.some((each) => each.stalledMs >= timeoutMs);
  const isLosing = reports.filter((each) => each.losingMs >= timeoutMs).length >= quorum;
  if (!isStalled && !isLosing) return null;
  const outageMs = isStalled ? sinceSuccessMs : leadingMs + timeoutMs;
  const count = Math.max(
    ...reports.map((each) => (each.sinceHandoverMs <= outageMs ? each.handoverCount : 0)),
  );
  const successors = others
    .filter((each) => each.availableMs >= timeoutMs)
    .map(({ voter }) => voter);
  const isDue = successors.length >= quorum && leadingMs >= timeoutMs * Math.min(2 ** count, 8);
  return isDue ? { successors, count: count + 1 } : null;
}

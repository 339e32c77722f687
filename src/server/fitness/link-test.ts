/**
 * Runs the test by which a leader finds out whether its own links are at fault. Each voter measures its rates to a
 * quorum. The request and the results are part of the progress reports, which are repeated if a connection breaks.
 */
import { majorityOf } from "../../base/majority.ts";
import { type LinkRates, PROBE_BYTES_MAX } from "../../peer/index.ts";
import { backoffMs, type Handover, handoverOf, probeMs, situationOf } from "./link-rule.ts";
import type { ProgressReports, ProgressReportsParts } from "./progress-reports.ts";

/** Several packets, even on a network with jumbo frames. */
const PROBE_BYTES_MIN = 32 * 1024;

export class LinkTest {
  readonly #parts: ProgressReportsParts & { readonly reports: ProgressReports };
  /** This leader's latest test, with the number of symptoms that have lasted since. */
  #latest = { startMs: Number.NEGATIVE_INFINITY, symptomCount: 0, repeats: 0 };
  #hasProbed = false;
  /** The rate that passes this member's latest probe, or -1 once it has deferred a campaign for that result. */
  #neededRate = -1;

  constructor(parts: ProgressReportsParts, reports: ProgressReports) {
    this.#parts = { ...parts, reports };
  }

  /** Called at each tick. Returns the voters for which this member should resign, if there are any. */
  advance(): Handover | null {
    const { node, clock, meter, reports, timeouts } = this.#parts;
    if (!node.isLeader()) {
      this.#latest.startMs = Number.NEGATIVE_INFINITY;
      meter.test.probeBytes = 0;
      const { testId = 0, probeBytes = 0, sinceHandoverMs = 0 } = reports.of(node.leader()) ?? {};
      // The successor hears of a resignation late, over a bad link, and a voter near the leader would be elected first.
      const hasResigned = testId > 0 && sinceHandoverMs < timeouts.electionTimeoutMs;
      if (hasResigned && meter.test.exchangeRate < this.#neededRate) {
        this.#neededRate = -1;
        node.raft.deferCampaigns();
      }
      if (!(probeBytes > 0) || testId === meter.test.testId) return null;
      meter.test = { testId, probeBytes: 0, sendRate: -1, exchangeRate: -1 };
      this.#probe(probeBytes);
      return null;
    }
    const [latest, nowMs] = [this.#latest, clock.monotonicMs()];
    const situation = situationOf(meter.measurements(reports.all()), timeouts);
    const { symptomCount, load, isWorthProbing } = situation;
    const ageMs = nowMs - latest.startMs;
    const repeats =
      symptomCount > latest.symptomCount || ageMs === Infinity ? 0 : latest.repeats + 1;
    latest.symptomCount = Math.min(latest.symptomCount, symptomCount);
    if (ageMs < timeouts.requestTimeoutMs) {
      if (isWorthProbing && !this.#hasProbed) this.#probe(meter.test.probeBytes);
      return handoverOf(situation, timeouts, ageMs);
    }
    meter.test.probeBytes = 0;
    if (symptomCount === 0 || ageMs < backoffMs(repeats, timeouts)) return null;
    const bytes = Math.min(Math.max(load * probeMs(timeouts), PROBE_BYTES_MIN), PROBE_BYTES_MAX);
    meter.test = { testId: nowMs, probeBytes: bytes, sendRate: -1, exchangeRate: -1 };
    this.#latest = { startMs: nowMs, symptomCount, repeats };
    this.#hasProbed = false;
    return null;
  }

  /** Withdraws the test unless the successor has passed it, so that no voter stays out of the election in vain. */
  noteSuccessor(successor: bigint): void {
    const { meter, reports } = this.#parts;
    if ((reports.of(successor)?.exchangeRate ?? -1) >= this.#neededRate) return;
    meter.test.testId = 0;
    meter.test.probeBytes = 0;
  }

  /** Measures the rates of the slowest link in this member's fastest quorum. */
  #probe(bytes: number): void {
    const { node, transport, meter, timeouts } = this.#parts;
    const peers = node.raft.configuration.voters.filter((voter) => voter !== node.memberId);
    const [test, timeoutMs] = [meter.test, probeMs(timeouts)];
    const links: LinkRates[] = [];
    const rateOf = (kind: keyof LinkRates): number =>
      links.map((each) => each[kind]).sort((a, b) => b - a)[majorityOf(peers.length + 1) - 2] ?? 0;
    const done = (link: LinkRates): void => {
      if (links.push(link) < peers.length && rateOf("exchangeRate") < bytes / timeoutMs) return;
      [test.sendRate, test.exchangeRate] = [rateOf("sendRate"), rateOf("exchangeRate")];
    };
    this.#hasProbed = true;
    this.#neededRate = bytes / timeoutMs;
    for (const peer of peers) transport.probeRates?.(peer, { bytes, timeoutMs, done });
  }
}

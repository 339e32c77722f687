/**
 * Proposes compactions while this member leads, by age or by number of revisions. In periodic mode
 * it samples the revision ten times per interval (the period, at most an hour) and compacts up to
 * the sample that is one period old. In revision mode it keeps the newest N revisions and checks
 * every five minutes.
 *
 * A member that scales to zero may never run that long. So it also checks right after its start, and
 * uses the store's write times until it has the samples of a whole period.
 */
import { encodeCompactionRequest } from "../../api/index.ts";
import { backoffDelayMs } from "../../base/backoff-delay.ts";
import { type Clock, every, type Logger, type Timer } from "../../io/index.ts";
import type { Store, WriteTimes } from "../../mvcc/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import type { NodeView } from "../replication/node-view.ts";
import type { ClusterClock } from "../requests/cluster-clock.ts";
import type { Proposer } from "../requests/proposer.ts";

export type Retention =
  | { readonly mode: "off" }
  | { readonly mode: "periodic"; readonly periodMs: number }
  | { readonly mode: "revision"; readonly revisions: number };

export interface AutoCompactorParts {
  readonly store: Store;
  readonly times: WriteTimes;
  readonly proposer: Proposer;
  readonly node: Pick<NodeView, "isLeader">;
  readonly clock: Clock;
  readonly clusterClock: Pick<ClusterClock, "reachedMs">;
  readonly logger: Logger;
  /** See `MemberOptions`. */
  readonly awaitsWatchers?: boolean | undefined;
  readonly pendingHistoryMs?: number | undefined;
}

const HOUR_MS = 3_600_000;
const REVISION_INTERVAL_MS = 300_000;
const SAMPLES_PER_INTERVAL = 10;
/** Delay of the first check after a start. It doubles until it reaches that of the regular checks. */
const FIRST_CHECK_MS = 100;
/** While watchers reconnect after a restart, at least RESTART_HISTORY_MS of history is kept. */
const RECONNECT_MS = 5000;
const RESTART_HISTORY_MS = 60_000;
/** Maximum time for which a pending history is kept, because the program may fail to set it. */
const PENDING_MS_MAX = 60_000;

export class AutoCompactor {
  /** Returns whether all history must be kept for now, whatever the retention. */
  isSuspended = (): boolean => false;
  readonly #parts: AutoCompactorParts;
  #retention: Retention;
  #samples: number[] = [];
  #isStarted = false;
  /** Set from a start until the first check. */
  #isUnchecked = false;
  #timer: Timer | null = null;
  #firstCheck: Timer | null = null;
  #compactedRevision = 0;
  #sinceMs: number;
  #reconnectedMs = Number.NEGATIVE_INFINITY;
  #pendingUntilMs = Number.NEGATIVE_INFINITY;

  constructor(parts: AutoCompactorParts, retention: Retention) {
    this.#parts = parts;
    this.#retention = retention;
    this.#sinceMs = parts.clock.monotonicMs();
  }

  start(): void {
    const { clock, awaitsWatchers, pendingHistoryMs = 0 } = this.#parts;
    if (!this.#isStarted) {
      if (awaitsWatchers) this.#reconnectedMs = clock.monotonicMs() + RECONNECT_MS;
      if (pendingHistoryMs > 0) this.#pendingUntilMs = clock.monotonicMs() + PENDING_MS_MAX;
    }
    if (this.#retention.mode === "periodic" && this.#retention.periodMs >= pendingHistoryMs) {
      this.#pendingUntilMs = Number.NEGATIVE_INFINITY;
    }
    this.#isStarted = true;
    if (this.#retention.mode === "off") return;
    if (this.#retention.mode === "periodic") this.#samples.push(this.#parts.store.revision());
    this.#timer = every(this.#parts.clock, this.#stepMs(), () => this.#tick());
    this.#scheduleCheck(0);
    this.#isUnchecked = true;
  }

  /** Checks as soon as this member leads, because a script may close its store before the first timer fires. */
  onApplied(): void {
    if (!this.#isUnchecked || !this.#parts.node.isLeader()) return;
    this.#isUnchecked = false;
    this.compactOverdue();
  }

  isEnabled(): boolean {
    return this.#retention.mode !== "off";
  }

  /** Changes the retention, which also applies to the existing history. */
  setRetention(retention: Retention): void {
    if (JSON.stringify(retention) === JSON.stringify(this.#retention)) return;
    this.stop();
    this.#retention = retention;
    this.#samples = [];
    this.#sinceMs = this.#parts.clock.monotonicMs();
    if (this.#isStarted) this.start();
  }

  /** Returns whether another retention would keep all existing history that the current one keeps. */
  keepsHistoryWith(retention: Retention): boolean {
    const compacted = Math.max(1, this.#parts.store.compactRevision());
    return this.#oldestKept(retention) <= Math.max(compacted, this.#oldestKept(this.#retention));
  }

  #oldestKept(retention: Retention): number {
    if (retention.mode === "off") return 0;
    if (retention.mode === "revision") return this.#parts.store.revision() - retention.revisions;
    return this.#revisionAgo(retention.periodMs, this.#parts.clock.wallMs());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#firstCheck?.cancel();
    this.#isUnchecked = false;
  }

  #scheduleCheck(checks: number): void {
    const delayMs = backoffDelayMs(checks, FIRST_CHECK_MS, this.#stepMs());
    if (delayMs >= this.#stepMs()) return;
    this.#firstCheck = this.#parts.clock.setTimer(delayMs, () => {
      this.#isUnchecked = false;
      // The check is repeated even if it succeeds, because the log may not be fully applied yet.
      this.#scheduleCheck(checks + 1);
      this.compactOverdue();
    });
  }

  #stepMs(): number {
    const retention = this.#retention;
    if (retention.mode !== "periodic") return REVISION_INTERVAL_MS;
    return Math.min(retention.periodMs, HOUR_MS) / SAMPLES_PER_INTERVAL;
  }

  #tick(): void {
    const retention = this.#retention;
    const { store, clock } = this.#parts;
    if (retention.mode === "revision") {
      this.#compact(store.revision() - retention.revisions);
      return;
    }
    if (retention.mode === "off") return;
    const kept = Math.round(retention.periodMs / this.#stepMs());
    this.#samples.push(store.revision());
    if (this.#samples.length > kept + 1) this.#samples.shift();
    const intervalMs = Math.min(retention.periodMs, HOUR_MS);
    if (this.#samples.length <= kept || this.#areWatchersReconnecting()) {
      this.compactOverdue();
      return;
    }
    if (clock.monotonicMs() - this.#sinceMs < intervalMs) return;
    // A compaction that failed, or was not needed yet, is tried again at the next sample, as in
    // etcd.
    if (this.#compact(this.#samples[0]!)) this.#sinceMs = clock.monotonicMs();
  }

  /**
   * Compacts if there was already something to remove one interval ago. This limits compactions to
   * about one per interval, however often the member starts.
   */
  compactOverdue(): void {
    const retention = this.#retention;
    const { store, node, clock } = this.#parts;
    if (retention.mode === "off" || !node.isLeader()) return;
    // There is nothing to remove before the first write, which has revision 2.
    const compacted = Math.max(1, store.compactRevision());
    if (retention.mode === "revision") {
      const earlier = this.#revisionAgo(REVISION_INTERVAL_MS);
      if (earlier - retention.revisions <= compacted) return;
      this.#compact(store.revision() - retention.revisions);
      return;
    }
    const periodMs = Math.max(
      retention.periodMs,
      this.#areWatchersReconnecting() ? RESTART_HISTORY_MS : 0,
    );
    if (this.#revisionAgo(periodMs + Math.min(periodMs, HOUR_MS)) <= compacted) return;
    if (this.#compact(this.#revisionAgo(periodMs))) this.#sinceMs = clock.monotonicMs();
  }

  /** Compacts up to a revision, but keeps the last hour. */
  compactOlder(revision: number): void {
    const oldEnough = Math.min(revision, this.#revisionAgo(HOUR_MS));
    if (this.#areWatchersReconnecting() || oldEnough <= this.#parts.store.compactRevision()) return;
    this.#compact(oldEnough);
  }

  #areWatchersReconnecting(): boolean {
    return this.#parts.clock.monotonicMs() < this.#reconnectedMs;
  }

  /** Returns the latest revision that is known to be at least this old, or 0. */
  #revisionAgo(ageMs: number, nowMs: number = this.#parts.clusterClock.reachedMs()): number {
    const { store, times } = this.#parts;
    if (Number.isNaN(nowMs)) return 0;
    const second = Math.floor((nowMs - ageMs) / 1000);
    const span = { revision: store.revision(), compactRevision: store.compactRevision() };
    const revision = times.revisionAt(second, span, nowMs / 1000);
    // Revisions that etcd or an older release wrote have no time, and may be recent.
    return typeof revision === "number" && times.secondOf(revision) > 0 ? revision : 0;
  }

  /** Returns whether it proposed a compaction. */
  #compact(revision: number): boolean {
    const { logger, proposer, node, clock, store, pendingHistoryMs = 0 } = this.#parts;
    if (this.isSuspended()) return false;
    if (clock.monotonicMs() < this.#pendingUntilMs) {
      revision = Math.min(revision, this.#revisionAgo(pendingHistoryMs));
      if (revision <= store.compactRevision()) return false;
    }
    // Followers sample revisions too, so the next leader knows which one is old enough.
    if (!node.isLeader() || revision <= 0 || revision === this.#compactedRevision) return false;
    const fields = { revision, "compact-mode": this.#retention.mode };
    logger.info(`starting auto ${this.#retention.mode} compaction`, fields);
    const proposed = proposer.proposeAsLeader(CommandKind.compaction, encodeCompactionRequest, {
      revision,
    });
    if (proposed) {
      this.#compactedRevision = revision;
      logger.info(`completed auto ${this.#retention.mode} compaction`, fields);
    } else {
      logger.warn(`failed auto ${this.#retention.mode} compaction`, fields);
    }
    return proposed;
  }
}

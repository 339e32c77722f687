/**
 * Measures a member's progress for `fitnessOf`. Time is counted in ticks, so that a pause of the process does not
 * count in full.
 */
import { majorityOf } from "../../base/majority.ts";
import type { RaftNode } from "../replication/raft-node.ts";
import type { ProposalQueue } from "../requests/proposal-queue.ts";
import {
  isSyncTooSlow,
  type Measurements,
  type ProgressReport,
  type StallCause,
  type Timeouts,
  TOLERANCE_ELECTIONS_MAX,
} from "./fitness.ts";

/** Time after which a write is overdue. It exceeds the delay of a timeout, so one lost write causes no handover. */
const OVERDUE_MS = 1000;

/** Request timeouts without a lost write after which a series of losses has ended. */
const LOSS_GAP_TIMEOUTS = 8;

/** Election timeouts without a response after which a voter is silent. */
const SILENT_ELECTIONS = 2;

export interface ProgressMeterParts {
  readonly timeouts: Timeouts;
  readonly tickMs: number;
  readonly node: RaftNode;
  readonly queue: Pick<ProposalQueue, "appliedCount" | "lossCount" | "oldestAgeMs">;
  readonly wal: { syncedIndex(): number };
  /** A snapshot is pending until its index is applied, even while its transfer fails. */
  readonly snapshots: { readonly offeredIndex: number; receivedBytes(): number };
  /** Returns the applied index that a peer has last reported, or 0. */
  readonly peerAppliedIndex: (peer: bigint) => number;
  /** Returns the age of the connection to a peer, or NaN if there is none. */
  readonly connectedMs: (peer: bigint) => number;
  readonly totalBytes: () => { proposed: number; applied: number };
  readonly syncMs: () => number;
  /** Returns whether entries wait for room in the database's batch, in memory or on the disk. */
  readonly isFull: () => boolean;
  readonly isRestoring: () => boolean;
  /** A member that waits for a peer's database commits nothing, but its disk is not slow. */
  readonly isRepairing: () => boolean;
}

export class ProgressMeter {
  /** This member's part in the latest test of the links, which `LinkTest` fills in. */
  test = { testId: 0, probeBytes: 0, sendRate: -1, exchangeRate: -1 };
  silentCount = 0;
  readonly #parts: ProgressMeterParts;
  /** The counters as of the previous tick. */
  readonly #seen = { applied: 0, commit: 0, term: 0, writes: 0, losses: 0, snapshotBytes: 0 };
  /** The entry whose commit is being timed, or was timed last. */
  readonly #timed = { index: 0, waitingMs: 0, latestMs: 0 };
  #totalBytes = { proposed: 0, applied: 0 };
  readonly #rates = { proposed: 0, applied: 0 };
  #failingMs = 0;
  #blockedMs = 0;
  #behindMs = 0;
  #disconnectedMs = 0;
  #leadingMs = 0;
  #uncommittedMs = 0;
  #stalledMs = 0;
  #sinceOverdueMs = 0;
  #sinceSuccessMs = Number.POSITIVE_INFINITY;
  /** Ages of the first and the latest loss in the current series, or null if there is none. */
  #losses: { firstMs: number; latestMs: number } | null = null;
  #availableMs = 0;
  #sinceHandoverMs = Number.POSITIVE_INFINITY;
  #handoverCount = 0;

  constructor(parts: ProgressMeterParts) {
    this.#parts = parts;
  }

  /** `isCutOff` is true while the member rejects writes because of its link. */
  tick(isCutOff: boolean): void {
    if (this.#parts.isRestoring()) this.noteLongWork();
    else this.#measureApply();
    this.#measureCommit();
    this.#measureLosses();
    this.#measureLeadership();
    this.#measureWrites();
    this.#measureFailures(isCutOff);
    this.#measureRates();
    this.#measureAvailability();
  }

  /** Returns whether an entry was applied since the previous call. */
  noteApplied(): boolean {
    const applied = this.#parts.node.appliedIndex();
    if (applied === this.#seen.applied) return false;
    this.#seen.applied = applied;
    this.#blockedMs = this.#behindMs = 0;
    return true;
  }

  /** Counts a step of a long entry or of a restore as progress, also for the writes that wait behind it. */
  noteLongWork(): void {
    this.#blockedMs = this.#behindMs = this.#stalledMs = this.#sinceSuccessMs = this.#failingMs = 0;
  }

  noteHandover(count: number): void {
    this.#sinceHandoverMs = 0;
    this.#handoverCount = count;
  }

  report(): ProgressReport {
    const losses = this.#losses;
    return {
      ...this.test,
      voter: this.#parts.node.memberId,
      stalledMs: Math.max(
        this.#sinceOverdueMs === 0 ? this.#stalledMs : 0,
        this.#uncommittedMs >= OVERDUE_MS ? this.#uncommittedMs : 0,
      ),
      losingMs: losses === null ? 0 : Math.max(0, losses.firstMs - losses.latestMs - OVERDUE_MS),
      sinceSuccessMs: this.#sinceSuccessMs,
      availableMs: this.#availableMs,
      sinceHandoverMs: this.#sinceHandoverMs,
      handoverCount: this.#handoverCount,
      failingMs: this.#failingMs,
      proposedRate: this.#rates.proposed,
    };
  }

  measurements(others: readonly ProgressReport[]): Measurements {
    const { node, wal, syncMs } = this.#parts;
    return {
      syncMs: syncMs(),
      isSyncBehindQuorum: node.commit() > wal.syncedIndex(),
      commitMs: Math.max(this.#timed.waitingMs, this.#timed.latestMs),
      blockedMs: this.#blockedMs,
      behindMs: this.#behindMs,
      disconnectedMs: this.#disconnectedMs,
      waitsFor: this.#waitsFor(),
      leadingMs: this.#leadingMs,
      voterCount: node.raft.configuration.voters.length,
      silentCount: this.silentCount,
      appliedRate: this.#rates.applied,
      own: this.report(),
      others,
    };
  }

  /** Returns what keeps the member from applying further entries, if there are any. */
  #waitsFor(): StallCause | null {
    const { node, snapshots, syncMs, isFull, isRepairing } = this.#parts;
    if (snapshots.offeredIndex > node.appliedIndex()) return "snapshot";
    if (syncMs() > 0 || isFull()) return isRepairing() ? "repair" : "disk";
    return node.leader() === 0n || isRepairing() ? null : "link";
  }

  #measureApply(): void {
    if (this.noteApplied()) return;
    const { node, peerAppliedIndex, tickMs } = this.#parts;
    const { voters } = node.raft.configuration;
    const waitsFor = this.#waitsFor();
    if (waitsFor === null) return;
    if (waitsFor !== "link") this.#blockedMs += tickMs;
    const ahead = voters.filter((voter) => peerAppliedIndex(voter) > this.#seen.applied);
    this.#behindMs = ahead.length >= majorityOf(voters.length) ? this.#behindMs + tickMs : 0;
  }

  /** Times one entry after the other. The result drops by at most half each time. */
  #measureCommit(): void {
    const { node, peerAppliedIndex, tickMs, timeouts } = this.#parts;
    const timed = this.#timed;
    if (timed.waitingMs === 0) {
      if (timed.index === node.lastIndex()) return;
      timed.index = node.lastIndex();
    }
    if (node.commit() < timed.index) {
      // If the entry was replaced, or only this member has missed the commit, the wait says nothing about the quorum.
      const isInvalid =
        timed.index > node.lastIndex() ||
        node.raft.configuration.voters.some((peer) => peerAppliedIndex(peer) >= timed.index);
      timed.waitingMs = isInvalid ? 0 : timed.waitingMs + tickMs;
      return;
    }
    const latestMsMax = TOLERANCE_ELECTIONS_MAX * timeouts.electionTimeoutMs;
    timed.latestMs = Math.min(Math.max(timed.waitingMs, timed.latestMs / 2), latestMsMax);
    timed.waitingMs = 0;
  }

  #measureLeadership(): void {
    const { node, connectedMs, tickMs, timeouts } = this.#parts;
    const seen = this.#seen;
    const isLeading = node.isLeader() && node.term() === seen.term;
    const isStuck = isLeading && node.commit() === seen.commit && seen.commit < node.lastIndex();
    const isDisconnected =
      node.leader() !== 0n && !node.isLeader() && !(connectedMs(node.leader()) >= 0);
    this.#leadingMs = isLeading ? this.#leadingMs + tickMs : 0;
    this.#uncommittedMs = isStuck ? this.#uncommittedMs + tickMs : 0;
    this.#disconnectedMs = isDisconnected ? this.#disconnectedMs + tickMs : 0;
    const silenceMs = SILENT_ELECTIONS * timeouts.electionTimeoutMs;
    this.silentCount = this.#leadingMs < silenceMs ? 0 : node.raft.silentVoters(silenceMs / tickMs);
    this.#sinceHandoverMs += tickMs;
    seen.term = node.term();
    seen.commit = node.commit();
  }

  /** A stall outlasts the pauses between a client's retries. */
  #measureWrites(): void {
    const { queue, tickMs, timeouts } = this.#parts;
    const seen = this.#seen;
    const isOverdue = queue.oldestAgeMs() >= OVERDUE_MS;
    this.#sinceOverdueMs = isOverdue ? 0 : this.#sinceOverdueMs + tickMs;
    this.#sinceSuccessMs = queue.appliedCount === seen.writes ? this.#sinceSuccessMs + tickMs : 0;
    const hasEnded =
      this.#sinceSuccessMs === 0 || this.#sinceOverdueMs >= timeouts.requestTimeoutMs;
    if (hasEnded) this.#stalledMs = 0;
    else if (isOverdue || this.#stalledMs > 0) this.#stalledMs += tickMs;
    seen.writes = queue.appliedCount;
  }

  /** The writes that one broken connection or one election loses all time out within a request timeout. */
  #measureLosses(): void {
    const { node, queue, tickMs, timeouts } = this.#parts;
    const losses = this.#losses;
    if (losses !== null) {
      losses.firstMs += tickMs;
      losses.latestMs += tickMs;
      const isOver = losses.latestMs >= LOSS_GAP_TIMEOUTS * timeouts.requestTimeoutMs;
      if (isOver || node.term() !== this.#seen.term) this.#losses = null;
    }
    if (queue.lossCount === this.#seen.losses) return;
    this.#seen.losses = queue.lossCount;
    this.#losses = { firstMs: this.#losses?.firstMs ?? 0, latestMs: 0 };
  }

  /** A write has failed when it times out, or earlier if it is late and a connection has broken meanwhile. */
  #measureFailures(isCutOff: boolean): void {
    const { node, queue, connectedMs, tickMs, timeouts } = this.#parts;
    const ageMs = Math.max(queue.oldestAgeMs(), this.#uncommittedMs);
    const hasBroken = node.raft.configuration.voters.some((id) => connectedMs(id) < ageMs);
    const hasFailed = isCutOff || ageMs + tickMs >= timeouts.requestTimeoutMs / (hasBroken ? 2 : 1);
    this.#failingMs = hasFailed ? timeouts.requestTimeoutMs : Math.max(0, this.#failingMs - tickMs);
  }

  /** Updates the moving averages over a request timeout. */
  #measureRates(): void {
    const { totalBytes, tickMs, timeouts } = this.#parts;
    const [before, now, rates] = [this.#totalBytes, totalBytes(), this.#rates];
    for (const kind of ["proposed", "applied"] as const)
      rates[kind] += (now[kind] - before[kind] - rates[kind] * tickMs) / timeouts.requestTimeoutMs;
    this.#totalBytes = now;
  }

  #measureAvailability(): void {
    const { node, snapshots, connectedMs, syncMs, isFull, isRepairing, timeouts } = this.#parts;
    const { voters } = node.raft.configuration;
    const reachable = voters.filter(
      (id) => id === node.memberId || (id !== node.leader() && connectedMs(id) >= 0),
    );
    const isReceiving = snapshots.receivedBytes() > this.#seen.snapshotBytes;
    this.#seen.snapshotBytes = snapshots.receivedBytes();
    const isBusy = isSyncTooSlow(syncMs(), timeouts) || isFull() || isReceiving || isRepairing();
    const isAvailable = !isBusy && reachable.length >= majorityOf(voters.length);
    this.#availableMs = isAvailable ? this.#availableMs + this.#parts.tickMs : 0;
  }
}

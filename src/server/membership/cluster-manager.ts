/**
 * Changes the membership of a self-managed cluster while this member leads. It observes the members,
 * lets `nextChange` decide, and proposes one change at a time. A change is never forwarded or retried,
 * because it is only valid for the state in which it was decided.
 */
import * as z from "zod/mini";
import type { ArchiveConflict } from "../../api/answers/index.ts";
import { encodeSettingSetRequest } from "../../api/index.ts";
import { EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import { majorityOf } from "../../base/majority.ts";
import { pause, type Timer } from "../../io/index.ts";
import { ENTRY_MEMBERSHIP } from "../../raft/index.ts";
import {
  type Change,
  type Identity,
  isSamePlace,
  nextChange,
  type StopRecord,
} from "../../self-managed/index.ts";
import { CLUSTER_SIZE, hexId, type Membership } from "../../state/cluster/index.ts";
import { CommandKind, encodeMembershipEntry } from "../../state/machine/index.ts";
import { type HandOverParts, isResponding } from "../replication/hand-over.ts";
import type { Reads } from "../replication/reads.ts";
import type { PeerRequests } from "../requests/peer-requests.ts";
import type { Proposer } from "../requests/proposer.ts";
import type { ReconfigurationGuard } from "./reconfiguration-guard.ts";

const PROBE_REQUEST = "self-managed-probe";
const PROBE_RESPONSE = z.object({ appliedIndex: z.number(), isStopping: z.boolean() });
/** Null for a member that responds, but does not run with --self-managed. */
type Probes = ReadonlyMap<bigint, z.infer<typeof PROBE_RESPONSE> | null>;

const IDLE_MS = 1000;
/** Time between two rounds while a change is under way. */
const BUSY_MS = 100;
/**
 * Time for which an application counts. It is short, because a stale one could remove a member that has
 * its data. An applicant with slow connections repeats it less often, and each one continues the change.
 */
const APPLICATION_MS = 3000;
const APPLICANTS_MAX = 64;
/** Maximum number of committed entries that a learner may lack when it is promoted. */
const LAG_ENTRIES_MAX = 1000;
/** Election timeouts for which a member that stops with its cluster waits for a leader. */
const STOP_ELECTIONS = 3;
const STOP_POLL_MS = 10;
/** Time for which another cluster is reported after the last contact. */
const OTHER_CLUSTER_MS = 30_000;
const READ_BYTES = 1 << 20;

export interface ClusterManagerParts extends HandOverParts {
  readonly membership: Membership;
  readonly guard: Pick<ReconfigurationGuard, "keepsQuorum">;
  readonly proposer: Pick<Proposer, "proposeAsLeader">;
  readonly reads: Pick<Reads, "wait">;
  readonly peerRequests: PeerRequests;
  readonly electionTimeoutMs: number;
}

export class ClusterManager {
  readonly #parts: ClusterManagerParts;
  /** Latest application of each name. */
  readonly #applications = new Map<
    string,
    { applicant: Identity; activity: string; atMs: number }
  >();
  /** Null before `begin`, and during a round. */
  #timer: Timer | null = null;
  #isStopping = false;
  #founderCount = 0;
  #ledTerm = 0;
  /** No decision is made before this entry is applied. */
  #pendingIndex = 0;
  #activity = "";
  /** Set while this member has no leader, and the archive shows that its data is outdated. */
  archiveConflict: ArchiveConflict | null = null;
  /** ID of the cluster because of which this one accepts no writes. */
  yieldsTo: string | undefined;
  #otherCluster: { id: string; member: string; atMs: number } | undefined;

  constructor(parts: ClusterManagerParts) {
    const { node, membership, peerRequests } = parts;
    this.#parts = parts;
    node.onLeadership(({ leader, term }) => {
      if (leader !== node.memberId || term === this.#ledTerm) return;
      this.#ledTerm = term;
      this.#pendingIndex = node.raft.termStartIndex;
      this.#activity = "";
    });
    peerRequests.register(PROBE_REQUEST, (_from, _body, respond) => {
      // A member that has not applied its own addition is not caught up, however short the log is.
      const appliedIndex = membership.member(node.memberId) ? node.appliedIndex() : -1;
      const response = { appliedIndex, isStopping: this.#isStopping };
      respond({ status: 0, body: utf8(JSON.stringify(response)) });
    });
  }

  /** Returns what the cluster is doing or waiting for; empty if it is idle, or this member does not lead. */
  activity(): string {
    return this.#parts.node.isLeader() ? this.#activity : "";
  }

  /** Returns the disconnected members in whose place a process without data applies to join. */
  emptyMembers(): bigint[] {
    const { node, membership, transport } = this.#parts;
    const applicants = this.#applicants();
    return membership
      .members()
      .filter(({ id }) => id !== node.memberId && Number.isNaN(transport.activeSinceMs(id)))
      .filter((member) => applicants.some((applicant) => isSamePlace(member, applicant)))
      .map(({ id }) => id);
  }

  /** Returns what each process without data says that it is doing or waiting for. */
  applicantActivities(): { name: string; activity: string }[] {
    return this.#applicants().map(({ name }) => ({
      name,
      activity: this.#applications.get(name)!.activity,
    }));
  }

  /** Returns the other cluster with the same token that this member has recently met. */
  otherCluster(): { id: string; member: string } | undefined {
    const other = this.#otherCluster;
    const isRecent = other && this.#parts.clock.monotonicMs() < other.atMs + OTHER_CLUSTER_MS;
    return isRecent ? { id: other.id, member: other.member } : undefined;
  }

  noteOtherCluster(clusterId: bigint, member: string): void {
    const { clock, logger } = this.#parts;
    const id = hexId(clusterId);
    if (this.otherCluster() === undefined) {
      logger.warn("another cluster is running with the same token", { "cluster-id": id, member });
    }
    this.#otherCluster = { id, member, atMs: clock.monotonicMs() };
  }

  /** `founderCount` is the number of members in --initial-cluster. */
  begin(founderCount: number): void {
    this.#founderCount = founderCount;
    this.#schedule(0);
  }

  /** Ends all changes, and lets the other members know that this one is about to stop. */
  stop(): void {
    this.#isStopping = true;
    this.#timer?.cancel();
  }

  /** Notes that a process without data wants to join. */
  noteApplicant(applicant: Identity, activity = ""): void {
    const isNew = !this.#applicants().some(({ id }) => id === applicant.id);
    if (isNew && this.#applications.size >= APPLICANTS_MAX) return;
    this.#applications.set(applicant.name, {
      applicant,
      activity,
      atMs: this.#parts.clock.monotonicMs(),
    });
    if (isNew && this.#timer !== null) this.#schedule(0);
  }

  /**
   * Returns whether this member leads, or fewer than a quorum keep running. Each member calls `stop` before
   * it checks, so if all of them stop, at least a quorum of them gets true.
   */
  async isLastStop(): Promise<boolean> {
    const { node } = this.#parts;
    const probes = await new Promise<Probes>((resolve) => this.#probe(resolve));
    const { voters } = node.raft.configuration;
    const running = voters.filter((id) => probes.has(id) && probes.get(id)?.isStopping !== true);
    // Only a leader's own record can show which of its entries were not committed.
    if (running.length >= majorityOf(voters.length) && !node.isLeader()) return false;
    await this.#awaitCommits();
    return true;
  }

  /** Stays while the next leader may need this member to commit the entries of one that has stopped. */
  async #awaitCommits(): Promise<void> {
    const { node, reads, transport, clock, electionTimeoutMs } = this.#parts;
    const untilMs = clock.monotonicMs() + STOP_ELECTIONS * electionTimeoutMs;
    const isConnected = (id: bigint): boolean =>
      id === node.memberId || !Number.isNaN(transport.activeSinceMs(id));
    const { voters } = node.raft.configuration;
    let read = "failed" as "failed" | "pending" | "done";
    // A read does not wait for a membership change that is still being synced, which would prevent the record.
    const isChanging = (): boolean => node.isLeader() && this.stopRecord() === null;
    while ((read !== "done" || isChanging()) && clock.monotonicMs() < untilMs) {
      if (voters.filter(isConnected).length < majorityOf(voters.length)) return;
      if (read === "failed") {
        read = "pending";
        reads.wait((failure) => {
          read = failure === null ? "done" : "failed";
        });
      }
      await pause(clock, STOP_POLL_MS);
    }
  }

  /** Describes this member's log. Returns null for a learner, and during a membership change. */
  stopRecord(): StopRecord | null {
    const { node } = this.#parts;
    const { memberId } = node;
    const { commit, lastIndex, configuration, pendingSnapshotIndex } = node.raft;
    const { voters } = configuration;
    if (!voters.includes(memberId) || pendingSnapshotIndex > 0) return null;
    const terms = new Set<number>();
    for (let next = node.appliedIndex() + 1; next <= lastIndex;) {
      const entries = node.entriesFrom(next, READ_BYTES);
      if (entries.length === 0 || entries.some(({ kind }) => kind === ENTRY_MEMBERSHIP))
        return null;
      for (const { index, term } of entries) if (index > commit) terms.add(term);
      next += entries.length;
    }
    const uncommittedTerms = [...terms];
    return { memberId, voters, commit, lastIndex, uncommittedTerms, ledTerm: this.#ledTerm };
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    if (this.#isStopping) return;
    this.#timer = this.#parts.clock.setTimer(delayMs, () => this.#round());
    this.#timer.unref?.();
  }

  #round(): void {
    const { node, membership } = this.#parts;
    this.#timer = null;
    if (!this.#mayDecide()) {
      this.#schedule(node.isLeader() ? BUSY_MS : IDLE_MS);
      return;
    }
    const finish = (change: Change): void => {
      this.#carryOut(change);
      const hasLearners = node.raft.configuration.learners.length > 0;
      const isIdle = change.kind === "settled" || (change.kind === "wait" && !hasLearners);
      this.#schedule(isIdle ? IDLE_MS : BUSY_MS);
    };
    // The health of the members cannot change this result, so an idle cluster sends no probes.
    const unprobed = membership.settings.clusterSize() === null ? null : this.#decide(new Map(), 0);
    if (unprobed?.kind === "settled") {
      finish(unprobed);
      return;
    }
    const { term, commit } = node.raft;
    this.#probe((probes) => {
      if (this.#mayDecide() && node.term() === term) finish(this.#decide(probes, commit));
      else this.#schedule(BUSY_MS);
    });
  }

  #mayDecide(): boolean {
    const { node } = this.#parts;
    const isSteady = node.isLeader() && node.raft.transferTarget === 0n && !this.#isStopping;
    return isSteady && node.term() === this.#ledTerm && node.appliedIndex() >= this.#pendingIndex;
  }

  /** Collects the responses of all members, including this one. */
  #probe(done: (probes: Probes) => void): void {
    const { node, membership, transport, electionTimeoutMs } = this.#parts;
    const own = { appliedIndex: node.appliedIndex(), isStopping: this.#isStopping };
    const probes = new Map<bigint, typeof own | null>([[node.memberId, own]]);
    const others = membership.members().filter(({ id }) => id !== node.memberId);
    let left = others.length;
    if (left === 0) done(probes);
    for (const { id } of others) {
      transport.request(id, PROBE_REQUEST, EMPTY_BYTES, electionTimeoutMs, (answer) => {
        if (answer !== null) probes.set(id, answer.status === 0 ? parseProbe(answer.body) : null);
        if (--left === 0) done(probes);
      });
    }
  }

  #decide(probes: Probes, commit: number): Change {
    const { node, membership } = this.#parts;
    const indexMin = Math.max(0, commit - LAG_ENTRIES_MAX);
    const members = membership.members().map((member) => {
      const probe = probes.get(member.id);
      return {
        ...member,
        isHealthy: probe !== undefined && probe?.isStopping !== true,
        isManaged: probe != null,
        isCaughtUp:
          (probe?.appliedIndex ?? node.raft.matchOf(member.id)) >= indexMin &&
          isResponding(this.#parts, member.id),
      };
    });
    const size = membership.settings.clusterSize();
    return nextChange({
      leader: node.memberId,
      size,
      founderCount: this.#founderCount,
      members,
      applicants: this.#applicants(),
    });
  }

  #applicants(): Identity[] {
    const { membership, clock } = this.#parts;
    const sinceMs = clock.monotonicMs() - APPLICATION_MS;
    for (const [name, { applicant, atMs }] of this.#applications) {
      if (membership.hasHad(applicant.id) || atMs < sinceMs) this.#applications.delete(name);
    }
    return [...this.#applications.values()].map(({ applicant }) => applicant);
  }

  #carryOut(change: Change): void {
    const { node, membership, guard, proposer, logger, wake } = this.#parts;
    const { kind, activity } = change;
    if (activity !== this.#activity) {
      const fields = "member" in change ? { "member-id": hexId(change.member.id) } : {};
      logger.info("managing the cluster", {
        activity: activity || "the cluster has the desired size",
        ...fields,
      });
    }
    this.#activity = activity;
    if (kind === "set-size") {
      const request = { name: CLUSTER_SIZE, value: String(change.size) };
      proposer.proposeAsLeader(CommandKind.clusterSizeSet, encodeSettingSetRequest, request);
    } else if (kind === "transfer") {
      node.raft.transferLeadership(change.member.id);
    } else if (kind === "add-learner" || kind === "promote" || kind === "remove") {
      const { id, name, peerUrls } = change.member;
      // A voter with a hung disk still answers the probes.
      if (!guard.keepsQuorum(kind, id, (voter) => isResponding(this.#parts, voter))) return;
      const data = encodeMembershipEntry({
        change: kind,
        member: { id, name, peerUrls, clientUrls: [], isLearner: kind === "add-learner" },
        // A learner that is down must not keep other members from joining.
        learnersMax: membership.count(),
        origin: 0,
        requestId: 0,
      });
      const raftKind = kind === "promote" ? "add-voter" : kind;
      node.raft.proposeMembershipChange({ kind: raftKind, member: id }, data);
    } else return;
    this.#pendingIndex = node.lastIndex();
    wake();
  }
}

function parseProbe(body: Uint8Array): z.infer<typeof PROBE_RESPONSE> | null {
  try {
    return PROBE_RESPONSE.parse(JSON.parse(utf8Text(body)));
  } catch {
    return null;
  }
}

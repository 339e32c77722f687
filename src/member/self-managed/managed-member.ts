/** Answers surveys for a running member, and decides when it must leave its cluster. */
import type { ArchiveFiles } from "../../archive/index.ts";
import { type Clock, pause } from "../../io/index.ts";
import {
  isSuperseded,
  type LeaderlessStep,
  leaderlessStep,
  OtherRecoveries,
  type PeerState,
  type Surveyed,
} from "../../self-managed/index.ts";
import type { Member } from "../../server/index.ts";
import { RecoveryFiles } from "../recovery/recovery-files.ts";
import { HAS_LEADER, hasLeader, LEADERLESS_ELECTIONS } from "../recovery/watch-requests.ts";
import { type Leave, removedGraceMs } from "../running-member.ts";
import { findArchiveConflict } from "./archive-conflict.ts";
import { CallBacks } from "./call-backs.ts";
import { MemberFiles } from "./member-files.ts";
import { RivalWatch } from "./rival-watch.ts";
import {
  ANNOUNCE_MS,
  foundersOf,
  identityOf,
  LISTEN_MS,
  type PeerFinder,
  type SurveyRequest,
  survey,
} from "./survey.ts";

const CHECK_MS = 1000;
const VOTER_POLL_MS = 20;
/** Longest time for which an outage of the archive delays the first election. */
const PROMOTION_TIMEOUT_MS = 5000;
const PROMOTION_CHECK_MS = 5000;
const COMPARISON_TIMEOUT_MS = 20_000;

export interface ManagedMemberParts {
  readonly member: Member;
  readonly finder: PeerFinder;
  readonly archive: ArchiveFiles | null;
  isStopping(): boolean;
  /** Called as soon as the member knows that it will leave. It must not serve clients any more. */
  onLeaving(): void;
  /** Called if the member has started without a quorum. Clients may connect, but can only query its status. */
  onLostQuorum(): void;
}

export class ManagedMember {
  readonly #parts: ManagedMemberParts;
  readonly #files: RecoveryFiles;
  readonly #outcome = Promise.withResolvers<Leave>();
  readonly #request: SurveyRequest;
  readonly #rivals: RivalWatch;
  readonly #callBacks: CallBacks;
  /** Time before which the member must not serve as the only voter; null if its disk cannot be outdated. */
  readonly #listenedMs: number | null;
  /** Surveys of the unknown members that have announced themselves, by their ID. */
  readonly #inquiries = new Map<bigint, Promise<void>>();
  readonly #otherRecoveries = new OtherRecoveries();
  /** True during the survey of `checkPeers`. */
  #isSurveying = false;
  #isLeaving = false;
  #isAdmitted = false;
  #hasSeenLeader = false;

  /** Must be called before the member starts. */
  constructor(parts: ManagedMemberParts) {
    this.#rivals = new RivalWatch(parts.member, parts.finder, parts.isStopping);
    this.#parts = { ...parts, finder: this.#rivals.finder };
    const { options, memberId, node, edge } = parts.member;
    this.#files = new RecoveryFiles(options);
    this.#request = { caller: identityOf(memberId, options), isApplying: false };
    this.#callBacks = new CallBacks(parts.member, parts.finder, this.#request);
    const isNew = new MemberFiles(options).forgetNewcomer() || options.forceNewCluster === true;
    this.#listenedMs = isNew ? null : options.clock.monotonicMs() + LISTEN_MS;
    node.onLeadership(({ leader }) => {
      if (leader === 0n) return;
      this.#hasSeenLeader = true;
      this.#otherRecoveries.clear();
      edge.manager!.archiveConflict = null;
      node.raft.suspendCampaigns(false);
    });
    if (!isNew) this.#awaitOwnTimeline().catch(this.#outcome.reject);
    this.#announce().catch(this.#outcome.reject);
    this.#watch().catch(this.#outcome.reject);
  }

  /** Resolves if the member must be stopped, and then started again without its files. */
  get outcome(): Promise<Leave> {
    return this.#outcome.promise;
  }

  respond(request: SurveyRequest): PeerState {
    const { caller, isApplying, activity, isAnnouncing, isRecovering } = request;
    this.#rivals.noteRequest(request);
    const { clusterId, state, node, options } = this.#parts.member;
    const { membership } = state;
    if (isApplying && !this.#rivals.isYielding)
      this.#callBacks.verify(caller, activity).catch(this.#outcome.reject);
    if (isAnnouncing && !membership.hasHad(caller.id)) this.#inquire(caller);
    const known = membership.member(caller.id);
    if (isRecovering && known !== undefined) {
      this.#otherRecoveries.noteAnnouncement(caller.name, options.clock.monotonicMs());
    }
    const role =
      known === undefined ? "unknown" : known.clientUrls.length > 0 ? "started" : "added";
    return {
      kind: "running",
      name: options.name,
      lastTerm: node.raft.lastTerm,
      lastIndex: node.raft.lastIndex,
      clusterId,
      members: membership.members().map(({ id, name, peerUrls }) => ({ id, name, peerUrls })),
      caller: membership.isRemoved(caller.id) ? "removed" : role,
      isVoter: this.#isVoter(),
      hasLeader: this.#hasLeader(),
      activity: this.#callBacks.activityFor(caller),
      isSwitching: membership.settings.clusterSize() === null,
      isRecovering: this.#isSurveying || this.#files.isAccepted(),
      enteredAtMs: this.#rivals.enteredAtMs,
    };
  }

  /** Lets the member manage the cluster whenever it leads. Resolves once it is a voter, or is stopping. */
  async admit(): Promise<void> {
    const { edge, node, options } = this.#parts.member;
    if (node.raft.configuration.voters.length === 1) await this.#checkSoleVoter();
    if (!this.#isLeaving) edge.manager!.begin(foundersOf(options).length);
    while (!this.#isVoter() || this.#isLeaving) {
      if (this.#parts.isStopping()) return;
      await pause(options.clock, VOTER_POLL_MS);
    }
    this.#isAdmitted = true;
  }

  /** Returns why the peers forbid a recovery, or null. Unless this is a preview, they learn of the recovery. */
  async checkPeers(isPreview: boolean): Promise<string | null> {
    this.#isSurveying = !isPreview;
    const request = { ...this.#request, isRecovering: !isPreview };
    // A recovery must not take a slow peer for a lost one.
    const step = await this.#surveyStep(request, this.#parts.member.options);
    this.#isSurveying = false;
    if (step.kind === "leave" || this.#isLeaving) return "it was removed from the cluster";
    return step.kind === "follow" ? HAS_LEADER : step.obstacle;
  }

  /** Surveys the peers of a member without a leader. Any survey can show that a peer has given up its recovery. */
  async #surveyStep(request: SurveyRequest, slowPeers?: { clock: Clock }): Promise<LeaderlessStep> {
    const { member, finder } = this.#parts;
    const { options, state, node, clusterId } = member;
    const known = [...foundersOf(options), ...state.membership.members()];
    const startMs = options.clock.monotonicMs();
    const peers = await survey(finder, known, request, slowPeers);
    const obstacle = this.#otherRecoveries.obstacleAfter(peers, startMs);
    const step = leaderlessStep(clusterId, node.raft, state.membership.removedIds(), peers);
    return step.kind === "wait" && obstacle !== null ? { ...step, obstacle } : step;
  }

  /** The others may need this member's response to learn of its removal, so it keeps running for a while. */
  onRemoved(): void {
    const { electionTimeoutMs } = this.#parts.member.options;
    this.leave("it was removed from the cluster", removedGraceMs(electionTimeoutMs));
  }

  leave(reason: string, delayMs: number = 0): void {
    if (this.#isLeaving || this.#parts.isStopping()) return;
    this.#isLeaving = true;
    this.#parts.onLeaving();
    this.#files.reject(reason);
    const { clock } = this.#parts.member.options;
    clock.setTimer(delayMs, () => this.#outcome.resolve({ kind: "leave", reason })).unref?.();
  }

  #isVoter(): boolean {
    const { node, memberId } = this.#parts.member;
    return node.raft.configuration.voters.includes(memberId);
  }

  #hasLeader(): boolean {
    return hasLeader(this.#parts.member);
  }

  /** Returns false if the member is leaving or stopping after the delay. */
  async #isRunningAfter(delayMs: number): Promise<boolean> {
    const { clock } = this.#parts.member.options;
    await new Promise<void>((resolve) => clock.setTimer(delayMs, resolve).unref?.());
    return !this.#isLeaving && !this.#parts.isStopping();
  }

  /**
   * Starts no election while a promotion has replaced this member's timeline. The members that a recovery has
   * removed could otherwise form a quorum while the survivor is down, and acknowledge writes that are lost later.
   */
  async #awaitOwnTimeline(): Promise<void> {
    const { archive, member } = this.#parts;
    if (archive === null) return;
    const { node, edge, options } = member;
    const manager = edge.manager!;
    const query = { timeoutMs: PROMOTION_TIMEOUT_MS, comparesLogs: false };
    node.raft.suspendCampaigns(true);
    let isReplaced = false;
    do {
      const conflict = await findArchiveConflict(archive, member, query);
      if (this.#hasSeenLeader || this.#parts.isStopping()) return;
      if (typeof conflict === "string") {
        // An outage does not undo a promotion that this member has already seen.
        if (isReplaced) continue;
        const text = "starting without checking whether this member's timeline was replaced";
        options.logger.warn(text, { error: conflict });
        break;
      }
      if (conflict === null) {
        if (isReplaced) manager.archiveConflict = null;
        break;
      }
      if (!isReplaced) {
        const { description: reason, remedy } = conflict;
        options.logger.warn("this member will not start an election", { reason, remedy });
      }
      isReplaced = true;
      manager.archiveConflict = conflict;
    } while (await this.#isRunningAfter(PROMOTION_CHECK_MS));
    if (!this.#isLeaving && !this.#parts.isStopping()) node.raft.suspendCampaigns(false);
  }

  /** Lets the doctor know whether the archive has writes that this member lacks. */
  async #compareWithArchive(): Promise<void> {
    const { archive, member, isStopping } = this.#parts;
    if (archive === null) return;
    const query = { timeoutMs: COMPARISON_TIMEOUT_MS, comparesLogs: true };
    const conflict = await findArchiveConflict(archive, member, query);
    if (isStopping() || this.#hasLeader()) return;
    if (typeof conflict === "string") {
      const text = "failed to compare this member's log with the archive";
      member.options.logger.warn(text, { error: conflict });
    } else member.edge.manager!.archiveConflict = conflict;
  }

  /** Keeps an empty or outdated disk at the URL of a member from becoming a second cluster. */
  async #announce(): Promise<void> {
    const { member, finder } = this.#parts;
    const { options, state, memberId } = member;
    const founders = foundersOf(options);
    const request = { ...this.#request, isAnnouncing: true };
    while (await this.#isRunningAfter(ANNOUNCE_MS)) {
      const members = state.membership.members();
      const missing = members.filter(
        ({ id }) =>
          id !== memberId &&
          (this.#rivals.isYielding || Number.isNaN(options.transport.activeSinceMs(id))),
      );
      // A founding needs all founders, so it is enough that one of them is a member.
      const hasFounder = members.some(({ name }) => founders.some((each) => each.name === name));
      const urls = [...missing, ...(hasFounder ? [] : founders)].flatMap(
        ({ peerUrls }) => peerUrls,
      );
      for (const url of new Set(urls)) {
        // A peer that does not respond must not delay the next announcement.
        if (!request.caller.peerUrls.includes(url)) void finder.query(url, request);
      }
    }
  }

  /** A caller that this member has never heard of may belong to a later state of its cluster. */
  #inquire({ id, peerUrls }: SurveyRequest["caller"]): void {
    if (this.#inquiries.has(id)) return;
    const inquiry = survey(this.#parts.finder, [{ peerUrls }], this.#request).then((peers) => {
      this.#inquiries.delete(id);
      this.#leaveIfSuperseded(peers);
    });
    this.#inquiries.set(id, inquiry.catch(this.#outcome.reject));
  }

  /** The only voter elects itself, so no peer would tell it that the cluster has grown and removed it. */
  async #checkSoleVoter(): Promise<void> {
    if (this.#listenedMs === null) return;
    const { member, finder } = this.#parts;
    const { options } = member;
    this.#leaveIfSuperseded(await survey(finder, foundersOf(options), this.#request));
    await pause(options.clock, Math.max(0, this.#listenedMs - options.clock.monotonicMs()));
    await Promise.all(this.#inquiries.values());
  }

  #leaveIfSuperseded(peers: Surveyed): void {
    if (this.#isLeaving || this.#parts.isStopping()) return;
    const { clusterId, state } = this.#parts.member;
    if (isSuperseded(clusterId, state.membership.removedIds(), peers)) {
      this.leave("it was removed from the cluster");
    }
  }

  /** A member whose peers have all been replaced can learn of its removal only from a survey. */
  async #watch(): Promise<void> {
    const { member, isStopping } = this.#parts;
    const { clock, electionTimeoutMs } = member.options;
    let leaderSeenMs = clock.monotonicMs();
    let wasLost = false;
    const manager = member.edge.manager!;
    while (await this.#isRunningAfter(CHECK_MS)) {
      const step = this.#hasLeader() ? null : await this.#surveyStep(this.#request);
      if (this.#isLeaving || isStopping()) return;
      if (step?.kind === "leave") return this.leave("it was removed from the cluster");
      if (step?.kind !== "wait" || this.#hasLeader()) {
        leaderSeenMs = clock.monotonicMs();
        wasLost = false;
        if (manager.archiveConflict?.kind === "ahead") manager.archiveConflict = null;
        continue;
      }
      if (clock.monotonicMs() < leaderSeenMs + LEADERLESS_ELECTIONS * electionTimeoutMs) continue;
      if (!wasLost) this.#reportLostQuorum();
      wasLost = true;
    }
  }

  /** A member cannot become ready without a quorum, but the doctor must be able to query it. */
  #reportLostQuorum(): void {
    const { options, node } = this.#parts.member;
    options.logger.warn(
      "the cluster has no leader; if it has lost its quorum, run: cairn ctl doctor",
    );
    this.#compareWithArchive().catch(this.#outcome.reject);
    if (this.#isAdmitted || node.lastIndex() === 0) return;
    this.#parts.onLostQuorum();
  }
}

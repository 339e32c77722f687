/** Answers surveys for a running member, and decides when it must leave its cluster or recover it. */
import { RECOVERY_REQUEST } from "../../base/member-paths.ts";
import { pause } from "../../io/index.ts";
import { leaderlessStep, type PeerState } from "../../self-managed/index.ts";
import type { Member } from "../../server/index.ts";
import { removedGraceMs } from "../running-member.ts";
import { MemberFiles } from "./member-files.ts";
import { foundersOf, identityOf, type PeerFinder, type SurveyRequest, survey } from "./survey.ts";

const CHECK_MS = 1000;
const VOTER_POLL_MS = 20;
/** Election timeouts without a leader after which a member accepts a request to recover. */
const LEADERLESS_ELECTIONS = 3;

/** The member must be stopped, and then started again without its files, or as a cluster of one. */
export type Outcome =
  { readonly kind: "leave"; readonly reason: string } | { readonly kind: "recover" };

export interface ManagedMemberParts {
  readonly member: Member;
  readonly finder: PeerFinder;
  isStopping(): boolean;
  /** Called as soon as the member knows that it will leave. It must not serve clients any more. */
  onLeaving(): void;
}

export class ManagedMember {
  readonly #parts: ManagedMemberParts;
  readonly #files: MemberFiles;
  readonly #outcome = Promise.withResolvers<Outcome>();
  #isLeaving = false;

  /** Must be called before the member starts. */
  constructor(parts: ManagedMemberParts) {
    this.#parts = parts;
    this.#files = new MemberFiles(parts.member.options);
    this.#files.forgetNewcomer();
    this.#watch().catch(this.#outcome.reject);
  }

  get outcome(): Promise<Outcome> {
    return this.#outcome.promise;
  }

  respond({ caller, isApplying }: SurveyRequest): PeerState {
    const { clusterId, state, edge } = this.#parts.member;
    const { membership } = state;
    if (isApplying) edge.manager!.noteApplicant(caller);
    const known = membership.member(caller.id);
    const role =
      known === undefined ? "unknown" : known.clientUrls.length > 0 ? "started" : "added";
    return {
      kind: "running",
      clusterId,
      members: membership.members().map(({ id, name, peerUrls }) => ({ id, name, peerUrls })),
      caller: membership.isRemoved(caller.id) ? "removed" : role,
      hasLeader: this.#hasLeader(),
      activity: edge.manager!.activity(),
    };
  }

  /** Lets the member manage the cluster whenever it leads. Resolves once it is a voter. */
  async admit(): Promise<void> {
    const { edge, node, options, memberId } = this.#parts.member;
    edge.manager!.begin();
    while (!node.raft.configuration.voters.includes(memberId) || this.#isLeaving) {
      if (this.#parts.isStopping()) return Promise.withResolvers<void>().promise;
      await pause(options.clock, VOTER_POLL_MS);
    }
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
    const { clock } = this.#parts.member.options;
    clock.setTimer(delayMs, () => this.#outcome.resolve({ kind: "leave", reason })).unref?.();
  }

  /** Only a voter forgets a leader that has gone silent, so a learner's leader proves nothing. */
  #hasLeader(): boolean {
    const { node, memberId } = this.#parts.member;
    return node.leader() !== 0n && node.raft.configuration.voters.includes(memberId);
  }

  /** A member whose peers have all been replaced can learn of its removal only from a survey. */
  async #watch(): Promise<void> {
    const { member, finder, isStopping } = this.#parts;
    const { options, state, memberId, clusterId } = member;
    const { clock, logger, electionTimeoutMs } = options;
    const request = { caller: identityOf(memberId, options), isApplying: false };
    let leaderSeenMs = clock.monotonicMs();
    const rejectRecovery = (): void => {
      if (!this.#files.takeRequest(RECOVERY_REQUEST)) return;
      logger.warn("rejected the request to recover the quorum, because the cluster has a leader");
    };
    for (;;) {
      await new Promise<void>((resolve) => clock.setTimer(CHECK_MS, resolve).unref?.());
      if (this.#isLeaving || isStopping()) return;
      if (this.#hasLeader()) {
        leaderSeenMs = clock.monotonicMs();
        rejectRecovery();
        continue;
      }
      const known = [...foundersOf(options), ...state.membership.members()];
      const peers = await survey(finder, known, request);
      if (this.#isLeaving || isStopping()) return;
      const dueMs = leaderSeenMs + LEADERLESS_ELECTIONS * electionTimeoutMs;
      const isLost = !this.#hasLeader() && clock.monotonicMs() >= dueMs;
      const step = leaderlessStep(
        clusterId,
        peers,
        isLost && this.#files.hasRequest(RECOVERY_REQUEST),
      );
      if (step === "leave") return this.leave("it was removed from the cluster");
      if (step === "reject-recovery") rejectRecovery();
      if (step === "recover") {
        this.#files.takeRequest(RECOVERY_REQUEST);
        logger.warn("recovering the quorum at an operator's request; removing all other members");
        return this.#outcome.resolve({ kind: "recover" });
      }
    }
  }
}

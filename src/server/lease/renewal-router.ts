/**
 * Renews leases for this member's clients by asking the leader, and answers other members while
 * this one leads. An expired lease is reported as gone once its revocation is applied here. If a
 * new leader extends the lease before that, it is renewed after all.
 */
import type { EtcdError } from "../../api/index.ts";
import type { Clock, Timer } from "../../io/index.ts";
import type { PeerTransport } from "../../peer/index.ts";
import type { Lessor } from "../../state/lease/index.ts";
import type { NodeView } from "../replication/node-view.ts";
import type { Reads } from "../replication/reads.ts";
import type { PeerRequestHandler } from "../requests/peer-requests.ts";
import { LeaderQuestions, type LeaderQuestionsOptions } from "./leader-questions.ts";
import {
  decodeLeaseIds,
  decodeSeconds,
  encodeLeaseIds,
  encodeSeconds,
  errorAnswer,
  LEASE_RENEW,
  NOT_LEADING_ANSWER,
  okAnswer,
} from "./lease-messages.ts";
import { type LeaseRenewer, NO_LEASE, REVOKING, type RenewalResult } from "./lease-renewer.ts";
import type { Renewal } from "./renewal-stream.ts";

export interface RenewalRouterParts {
  readonly lessor: Lessor;
  readonly clock: Clock;
  readonly node: NodeView;
  readonly transport: Pick<PeerTransport, "request">;
  readonly leaseRenewer: LeaseRenewer;
  readonly reads: Pick<Reads, "wait">;
  readonly timeoutMs: number;
}

const RENEWALS_PER_REQUEST_MAX = 1000;
/** Pause before the leader is asked again about an expired lease that still exists. */
const ASK_AGAIN_MS = 250;
/** Time after which a renewal that waits for the log no longer delays the others of its stream. */
const OVERTAKEN_AFTER_MS = 750;

export class RenewalRouter {
  readonly #parts: RenewalRouterParts;
  readonly #questions: LeaderQuestions<Renewal>;
  /** The renewal of a deadline waits for a commit, so it shares no request with those of ordinary leases. */
  readonly #deadlineQuestions: LeaderQuestions<Renewal>;
  /** Renewals of deadlines that may be holding up their streams. */
  #committing: Renewal[] = [];
  /** Renewals that wait for the outcome of a revocation, by lease. */
  readonly #revoking = new Map<bigint, Renewal[]>();
  /** Leases among them whose revocation is being applied. */
  #revoked: bigint[] = [];
  #timer: Timer | null = null;

  constructor(parts: RenewalRouterParts) {
    this.#parts = parts;
    const options: LeaderQuestionsOptions<Renewal> = {
      ...parts,
      name: LEASE_RENEW,
      questionsPerRequestMax: RENEWALS_PER_REQUEST_MAX,
      leadingTerm: () => (parts.node.isLeader() ? parts.node.term() : 0),
      serve: (renewals) => this.#serve(renewals),
      encode: (renewals) => encodeLeaseIds(renewals.map(({ id }) => id)),
      take: (renewals, body) => this.#take(renewals, body),
    };
    this.#questions = new LeaderQuestions(options);
    this.#deadlineQuestions = new LeaderQuestions(options);
    parts.lessor.onRevoke = (id) => {
      if (this.#revoking.has(id)) this.#revoked.push(id);
    };
    parts.node.onLeadership(() => this.#askAgain());
  }

  renew(renewal: Renewal): void {
    if (this.#parts.lessor.deadlineOf(renewal.id) === 0) {
      this.#questions.ask(renewal);
      return;
    }
    this.#deadlineQuestions.ask(renewal);
    this.#committing.push(renewal);
    this.#scheduleReview();
  }

  readonly handlePeer: PeerRequestHandler = (_from, body, respond) => {
    const ids = decodeLeaseIds(body);
    if (ids === null || ids.length > RENEWALS_PER_REQUEST_MAX) {
      respond(NOT_LEADING_ANSWER);
      return;
    }
    this.#parts.leaseRenewer.renew(ids, (result) => {
      if (result === "not-leading") respond(NOT_LEADING_ANSWER);
      else if (Array.isArray(result)) respond(okAnswer(encodeSeconds(result)));
      else respond(errorAnswer(result as EtcdError));
    });
  };

  /** Called after entries were applied. */
  onApplied(): void {
    if (this.#revoked.length > 0) this.#answerRevoked();
  }

  #answerRevoked(): void {
    this.#answerIfMissing(this.#revoked.splice(0).flatMap((id) => this.#revoking.get(id) ?? []));
  }

  /**
   * Answers the renewals whose lease is missing after a linearizable read. Without the read, this
   * member could lack a grant that another one has acknowledged. The others are asked again later.
   */
  #answerIfMissing(renewals: readonly Renewal[]): void {
    if (renewals.length === 0) return;
    const { lessor, reads } = this.#parts;
    reads.wait((failure) => {
      if (failure !== null) return;
      for (const renewal of renewals) if (!lessor.has(renewal.id)) renewal.succeed(NO_LEASE);
    });
  }

  stop(): void {
    this.#questions.stop();
    this.#deadlineQuestions.stop();
    this.#timer?.cancel();
    this.#timer = null;
    this.#revoking.clear();
  }

  #serve(renewals: readonly Renewal[]): void {
    const ids = renewals.map(({ id }) => id);
    this.#parts.leaseRenewer.renew(ids, (result) => this.#settle(renewals, result));
  }

  #take(renewals: readonly Renewal[], body: Uint8Array): boolean {
    const seconds = decodeSeconds(body);
    if (seconds?.length !== renewals.length) return false;
    this.#settle(renewals, seconds);
    return true;
  }

  #settle(renewals: readonly Renewal[], result: RenewalResult): void {
    const missing: Renewal[] = [];
    for (const [i, renewal] of renewals.entries()) {
      if (renewal.settled) continue;
      if (result === "not-leading") this.renew(renewal);
      else if (!Array.isArray(result)) renewal.fail(result as EtcdError);
      else if (result[i] !== REVOKING) renewal.succeed(result[i]!);
      else {
        this.#awaitRevocation(renewal);
        if (!this.#parts.lessor.has(renewal.id)) missing.push(renewal);
      }
    }
    this.#answerIfMissing(missing);
  }

  #awaitRevocation(renewal: Renewal): void {
    this.#overtakeIfLate(renewal);
    const renewals = this.#revoking.get(renewal.id) ?? [];
    renewals.push(renewal);
    this.#revoking.set(renewal.id, renewals);
    this.#scheduleReview();
  }

  #overtakeIfLate(renewal: Renewal): void {
    const waitedMs = this.#parts.clock.monotonicMs() - renewal.sinceMs;
    if (waitedMs >= OVERTAKEN_AFTER_MS) renewal.letOthersPass();
  }

  #scheduleReview(): void {
    this.#timer ??= this.#parts.clock.setTimer(ASK_AGAIN_MS, () => {
      this.#timer = null;
      for (const renewal of this.#committing) this.#overtakeIfLate(renewal);
      this.#committing = this.#committing.filter((each) => !each.settled && !each.isOvertaken);
      if (this.#committing.length > 0) this.#scheduleReview();
      this.#askAgain();
    });
  }

  /** Asks again about all of them. `LeaderQuestions` fails those that have timed out. */
  #askAgain(): void {
    const renewals = [...this.#revoking.values()].flat();
    this.#revoking.clear();
    for (const renewal of renewals) this.renew(renewal);
  }
}

/**
 * Asks the leader questions that only it can answer and that need no log entry. A member that leads
 * answers its own questions, and without a leader they wait. All questions of one turn share one
 * request. If the leader is lost, its questions are asked again until they time out, so asking
 * twice must do no harm.
 */
import { type EtcdError, errNoLeader, errTimeout, tooManyRequests } from "../../api/index.ts";
import type { Clock, Timer } from "../../io/index.ts";
import type { PeerAnswer, PeerTransport } from "../../peer/index.ts";
import type { NodeView } from "../replication/node-view.ts";
import { decodeError, STATUS_ERROR, STATUS_OK } from "./lease-messages.ts";

export interface LeaderQuestion {
  /** When the question was first asked, in monotonic milliseconds. */
  readonly sinceMs: number;
  /** True once the question is answered, or nobody waits for it any more. */
  readonly settled: boolean;
  fail(error: EtcdError): void;
}

export interface LeaderQuestionsOptions<Question> {
  readonly node: NodeView;
  readonly clock: Clock;
  readonly transport: Pick<PeerTransport, "request">;
  /** Name of the request to the leader. */
  readonly name: string;
  readonly timeoutMs: number;
  readonly questionsPerRequestMax: number;
  /** Returns the term in which this member leads and may answer, or 0. */
  readonly leadingTerm: () => number;
  /**
   * Answers questions on this member. Questions that turn out to belong to another leader come back
   * through `ask`.
   */
  readonly serve: (questions: readonly Question[]) => void;
  readonly encode: (questions: readonly Question[]) => Uint8Array;
  /** Reads the leader's answer. Returns false if it is malformed. */
  readonly take: (questions: readonly Question[], body: Uint8Array) => boolean;
}

interface Request<Question> {
  readonly leader: bigint;
  readonly questions: readonly Question[];
}

/** Pause after the asked member turned out not to lead, as in etcd. */
const RETRY_MS = 50;
const REVIEW_INTERVAL_MS = 500;
const WAITING_MAX = 100_000;
/**
 * Number of requests in flight from which only one more is sent per review. Questions must still reach a leader that
 * responds slowly, because a renewal counts from its arrival. The timeout bounds these further requests.
 */
const REQUESTS_MAX = 16;

const errTooManyQuestions = tooManyRequests(
  "too many requests about leases are waiting for the leader",
  "renew leases less often, and check the leader with `cairn ctl doctor`",
);

export class LeaderQuestions<Question extends LeaderQuestion> {
  readonly #options: LeaderQuestionsOptions<Question>;
  #waiting: Question[] = [];
  readonly #requests = new Set<Request<Question>>();
  #flushScheduled = false;
  #retryTimer: Timer | null = null;
  #reviewTimer: Timer | null = null;
  #stopped = false;

  constructor(options: LeaderQuestionsOptions<Question>) {
    this.#options = options;
    options.node.onLeadership(() => this.#onLeadership());
  }

  ask(question: Question): void {
    const { clock, timeoutMs } = this.#options;
    if (this.#stopped || question.settled) return;
    if (question.sinceMs + timeoutMs <= clock.monotonicMs()) {
      question.fail(this.#timeoutError());
      return;
    }
    if (this.#waiting.length >= WAITING_MAX) {
      question.fail(errTooManyQuestions);
      return;
    }
    this.#waiting.push(question);
    this.#reviewTimer ??= clock.setTimer(REVIEW_INTERVAL_MS, () => this.#review());
    if (this.#retryTimer === null) this.#flushSoon();
  }

  stop(): void {
    this.#stopped = true;
    this.#retryTimer?.cancel();
    this.#reviewTimer?.cancel();
    this.#waiting = [];
    this.#requests.clear();
  }

  #flushSoon(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    this.#options.clock.soon(() => {
      this.#flushScheduled = false;
      this.#flush();
    });
  }

  #flush(requestsMax: number = REQUESTS_MAX): void {
    const { node, questionsPerRequestMax, serve } = this.#options;
    this.#waiting = this.#waiting.filter((question) => !question.settled);
    while (this.#waiting.length > 0) {
      const leader = this.#whomToAsk(requestsMax);
      if (leader === 0n) return;
      const questions = this.#waiting.splice(0, questionsPerRequestMax);
      if (leader !== node.memberId) {
        this.#send({ leader, questions });
        continue;
      }
      serve(questions);
      // Serving takes time, so the others wait for the next turn.
      if (this.#waiting.length > 0) this.#flushSoon();
      return;
    }
  }

  /**
   * Returns the member to ask, or 0n for none. This member counts only once it may answer.
   */
  #whomToAsk(requestsMax: number): bigint {
    const { node, leadingTerm } = this.#options;
    const leader = node.leader();
    const isOpen =
      leader === node.memberId ? leadingTerm() !== 0 : this.#requests.size < requestsMax;
    return isOpen && !this.#stopped ? leader : 0n;
  }

  #send(request: Request<Question>): void {
    const { transport, clock, name, timeoutMs, encode } = this.#options;
    const { leader, questions } = request;
    let oldestMs = Number.POSITIVE_INFINITY;
    for (const { sinceMs } of questions) oldestMs = Math.min(oldestMs, sinceMs);
    const leftMs = Math.max(1, oldestMs + timeoutMs - clock.monotonicMs());
    this.#requests.add(request);
    transport.request(leader, name, encode(questions), leftMs, (answer) => {
      // A change of leaders removes the request and takes its questions back. A late answer is then
      // ignored.
      if (this.#requests.delete(request)) this.#answered(questions, answer);
    });
  }

  #answered(questions: readonly Question[], answer: PeerAnswer | null): void {
    const error = answer?.status === STATUS_ERROR ? decodeError(answer.body) : null;
    if (error !== null) {
      for (const question of questions) if (!question.settled) question.fail(error);
    } else if (answer?.status !== STATUS_OK || !this.#options.take(questions, answer.body)) {
      this.#askLater(questions);
    }
    if (this.#waiting.length > 0 && this.#retryTimer === null) this.#flushSoon();
  }

  #askLater(questions: readonly Question[]): void {
    this.#retryTimer ??= this.#options.clock.setTimer(RETRY_MS, () => {
      this.#retryTimer = null;
      this.#flush();
    });
    for (const question of questions) this.ask(question);
  }

  #onLeadership(): void {
    if (this.#stopped) return;
    const leader = this.#options.node.leader();
    for (const request of this.#requests) {
      if (request.leader === leader) continue;
      this.#requests.delete(request);
      for (const question of request.questions) this.ask(question);
    }
    if (this.#waiting.length > 0) this.#flushSoon();
  }

  #timeoutError(): EtcdError {
    return this.#options.node.leader() === 0n ? errNoLeader : errTimeout;
  }

  /** Fails every question that has timed out. */
  #review(): void {
    this.#reviewTimer = null;
    const { clock, timeoutMs } = this.#options;
    const beforeMs = clock.monotonicMs() - timeoutMs;
    const isOverdue = (question: Question) => !question.settled && question.sinceMs <= beforeMs;
    const overdue = this.#waiting.filter(isOverdue);
    for (const { questions } of this.#requests) overdue.push(...questions.filter(isOverdue));
    this.#waiting = this.#waiting.filter((question) => !question.settled && !isOverdue(question));
    if (this.#waiting.length > 0 || this.#requests.size > 0) {
      this.#reviewTimer = clock.setTimer(REVIEW_INTERVAL_MS, () => this.#review());
    }
    for (const question of overdue) question.fail(this.#timeoutError());
    if (this.#requests.size >= REQUESTS_MAX) this.#flush(this.#requests.size + 1);
  }
}

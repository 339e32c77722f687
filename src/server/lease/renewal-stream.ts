/**
 * Serves one LeaseKeepAlive stream: one answer for each request, in the order of the requests. Many
 * renewals of a stream may be in flight at once, so a follower can send them to the leader in one
 * request. Only a renewal that waits long for a revocation or a new deadline is overtaken, because
 * clients renew all their leases on one stream.
 */
import type {
  CallContext,
  EtcdError,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponseInit,
  RequestStream,
  ResponseHeaderInit,
  StreamCall,
} from "../../api/index.ts";
import type { LeaderQuestion } from "./leader-questions.ts";

/** Most unanswered requests of a stream. It reads no more until some are answered. */
const UNANSWERED_MAX = 1000;
const UNANSWERED = -1;

/** One request of a stream, until it is answered. */
export class Renewal implements LeaderQuestion {
  readonly id: bigint;
  readonly sinceMs: number;
  readonly header: ResponseHeaderInit;
  readonly #session: RenewalStream;
  /** True if later renewals of the stream may be answered before this one. */
  isOvertaken = false;
  seconds = UNANSWERED;

  constructor(id: bigint, sinceMs: number, header: ResponseHeaderInit, session: RenewalStream) {
    this.id = id;
    this.sinceMs = sinceMs;
    this.header = header;
    this.#session = session;
  }

  get settled(): boolean {
    return this.seconds !== UNANSWERED || this.#session.closed;
  }

  /** Answers with the seconds left, or 0 for a lease that does not exist. */
  succeed(seconds: number): void {
    if (this.settled) return;
    this.seconds = seconds;
    this.#session.flush();
  }

  letOthersPass(): void {
    if (this.isOvertaken) return;
    this.isOvertaken = true;
    this.#session.flush();
  }

  fail(error: EtcdError): void {
    this.#session.fail(error);
  }
}

export interface RenewalStreamOwner {
  nowMs(): number;
  /**
   * Returns the response header. It is made before the renewal, as in etcd, so its revision is no
   * newer.
   */
  header(): ResponseHeaderInit;
  /** Returns the error for a caller who may not renew this lease, or null. */
  refuseToRenew(id: bigint, context: CallContext): EtcdError | null;
  /** Renews at once and returns the seconds, or -1 if `renew` is needed. */
  renewNow(id: bigint): number;
  renew(renewal: Renewal): void;
}

export class RenewalStream {
  readonly #owner: RenewalStreamOwner;
  readonly #requests: RequestStream<LeaseKeepAliveRequest>;
  readonly #call: StreamCall<LeaseKeepAliveResponseInit>;
  readonly #renewals: Renewal[] = [];
  /** True while the client does not read its answers. */
  #isFull = false;
  #isPaused = false;
  #clientEnded = false;
  closed = false;

  constructor(
    owner: RenewalStreamOwner,
    requests: RequestStream<LeaseKeepAliveRequest>,
    call: StreamCall<LeaseKeepAliveResponseInit>,
  ) {
    this.#owner = owner;
    this.#requests = requests;
    this.#call = call;
  }

  start(): void {
    this.#call.onAbort(() => {
      this.closed = true;
    });
    this.#call.onDrain(() => {
      this.#isFull = false;
      this.flush();
    });
    this.#requests.onEnd(() => {
      this.#clientEnded = true;
      this.flush();
    });
    this.#requests.onMessage((request) => this.#renew(request.ID));
  }

  #renew(id: bigint): void {
    const refused = this.#owner.refuseToRenew(id, this.#call.context);
    if (refused !== null) {
      this.fail(refused, { ID: id });
      return;
    }
    const header = this.#owner.header();
    const seconds = this.#owner.renewNow(id);
    if (seconds !== UNANSWERED && this.#renewals.length === 0 && !this.#isFull) {
      this.#send({ header, ID: id, TTL: seconds });
      this.#pauseOrResume();
      return;
    }
    const renewal = new Renewal(id, this.#owner.nowMs(), header, this);
    this.#renewals.push(renewal);
    if (seconds === UNANSWERED) this.#owner.renew(renewal);
    else renewal.succeed(seconds);
    this.#pauseOrResume();
  }

  /** Sends finished answers in the order of their requests. */
  flush(): void {
    if (this.closed) return;
    const renewals = this.#renewals;
    let kept = 0;
    let at = 0;
    for (; at < renewals.length && !this.#isFull; at++) {
      const renewal = renewals[at]!;
      const { seconds, id, header } = renewal;
      if (seconds !== UNANSWERED) this.#send({ header, ID: id, TTL: seconds });
      else if (renewal.isOvertaken) renewals[kept++] = renewal;
      else break;
    }
    renewals.splice(kept, at - kept);
    if (this.#clientEnded && renewals.length === 0) {
      this.closed = true;
      this.#call.end();
    } else {
      this.#pauseOrResume();
    }
  }

  fail(error: EtcdError, request?: object): void {
    if (this.closed) return;
    this.closed = true;
    this.#call.fail(error, request);
  }

  #send(response: LeaseKeepAliveResponseInit): void {
    if (!this.#call.send(response)) this.#isFull = true;
  }

  #pauseOrResume(): void {
    if (this.closed) return;
    const pause = this.#isFull || this.#renewals.length >= UNANSWERED_MAX;
    if (pause === this.#isPaused) return;
    this.#isPaused = pause;
    if (pause) this.#requests.pause();
    else this.#requests.resume();
  }
}

/**
 * Hashes this member's data, answers other members' questions about it, and asks them for theirs.
 * Hashes run one at a time and in slices. Callers that want the same revision share one hash, and
 * too many questions are refused.
 */
import { assert } from "../../base/assert.ts";
import { once } from "../../base/once.ts";
import type { Background, Clock } from "../../io/index.ts";
import {
  type KeyValueHash,
  KeyValueHashTask,
  type RevisionProblem,
  type Store,
} from "../../mvcc/index.ts";
import type { PeerTransport } from "../../peer/index.ts";
import type { Membership } from "../../state/cluster/index.ts";
import type { DatabaseCommitter } from "../background/database-committer.ts";
import { type PeerRequests, STATUS_UNKNOWN_REQUEST } from "../requests/peer-requests.ts";
import {
  decodeHashAnswer,
  decodeHashQuestion,
  encodeHashAnswer,
  encodeHashQuestion,
  HASH_KV,
  type HashAnswer,
  type HashQuestion,
} from "./hash-messages.ts";

/** Most revisions that wait to be hashed. */
const WAITING_MAX = 16;
/**
 * Longest time for a hash, in milliseconds, because large stores take long. A dead member is
 * noticed much earlier, by its connection.
 */
const HASH_TIMEOUT_MS_MIN = 30_000;
/** Pause before a member that is not connected is asked again. */
const RETRY_MS = 100;

/** Another member's answer, or null if the member could not be asked. */
export interface MemberAnswer {
  readonly member: bigint;
  readonly answer: HashAnswer | null;
}

type HashResult = KeyValueHash | RevisionProblem;

interface Job {
  readonly revision: number;
  readonly waiting: ((result: HashResult) => void)[];
}

export interface MemberHashesParts {
  readonly store: Store;
  readonly committer: DatabaseCommitter;
  readonly membership: Membership;
  readonly background: Background;
  readonly transport: PeerTransport;
  readonly peerRequests: PeerRequests;
  readonly clock: Clock;
  readonly memberId: bigint;
  readonly requestTimeoutMs: number;
}

export class MemberHashes {
  readonly timeoutMs: number;
  readonly #parts: MemberHashesParts;
  readonly #jobs: Job[] = [];
  #running: KeyValueHashTask | null = null;
  #stopped = false;

  constructor(parts: MemberHashesParts) {
    this.#parts = parts;
    this.timeoutMs = Math.max(HASH_TIMEOUT_MS_MIN, parts.requestTimeoutMs);
    parts.peerRequests.register(HASH_KV, (_from, body, respond) => {
      const question = decodeHashQuestion(body);
      if (question === null) respond({ status: STATUS_UNKNOWN_REQUEST, body: new Uint8Array(0) });
      else this.#serve(question, (answer) => respond(encodeHashAnswer(answer)));
    });
  }

  /** Hashes this member's data at a revision. `done` is not called once the member is stopped. */
  compute(revision: number, done: (result: HashResult) => void): void {
    if (this.#stopped) return;
    const same = this.#jobs.find((job) => job.revision === revision);
    if (same !== undefined) {
      same.waiting.push(once(done));
      return;
    }
    this.#jobs.push({ revision, waiting: [once(done)] });
    if (this.#jobs.length === 1) this.#begin();
  }

  /**
   * Asks all other members at once, learners too. `done` gets their answers in the order of their
   * ids. Members that are not connected are tried for `patienceMs`, and for a request timeout longer
   * while a connection to them is being opened.
   */
  askAll(
    question: HashQuestion,
    patienceMs: number,
    done: (answers: readonly MemberAnswer[]) => void,
  ): void {
    const { membership, memberId, clock } = this.#parts;
    const others = membership.members().filter(({ id }) => id !== memberId);
    const answers: MemberAnswer[] = [];
    if (others.length === 0) {
      done(answers);
      return;
    }
    const body = encodeHashQuestion(question);
    const untilMs = clock.monotonicMs() + patienceMs;
    let missing = others.length;
    others.forEach(({ id }, place) => {
      const answered = once((answer: HashAnswer | null) => {
        answers[place] = { member: id, answer };
        if (--missing === 0 && !this.#stopped) done(answers);
      });
      this.#ask(id, body, untilMs, answered);
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#running?.close();
    this.#running = null;
    this.#jobs.length = 0;
  }

  #ask(
    member: bigint,
    body: Uint8Array,
    untilMs: number,
    done: (answer: HashAnswer | null) => void,
  ): void {
    const { transport, clock, requestTimeoutMs } = this.#parts;
    transport.request(member, HASH_KV, body, this.timeoutMs, (answer) => {
      if (this.#stopped) return;
      const extraMs = transport.isDialing?.(member) ? requestTimeoutMs : 0;
      if (answer !== null) done(decodeHashAnswer(answer));
      else if (clock.monotonicMs() >= untilMs + extraMs) done(null);
      else clock.setTimer(RETRY_MS, () => this.#ask(member, body, untilMs, done));
    });
  }

  #serve({ revision, compactRevision }: HashQuestion, respond: (answer: HashAnswer) => void): void {
    const { store } = this.#parts;
    const kept = store
      .compactionHashes()
      .find((hash) => hash.hashRevision === revision && hash.compactRevision === compactRevision);
    const currentRevision = store.revision();
    if (kept !== undefined) {
      respond({ kind: "hash", hash: kept, currentRevision });
    } else if (store.revisionProblem(revision) !== undefined) {
      respond({ kind: store.revisionProblem(revision)!, currentRevision });
    } else if (store.compactRevision() !== compactRevision) {
      const other = store.compactRevision();
      respond({ kind: "other-compaction", compactRevision: other, currentRevision });
    } else if (this.#stopped || this.#isFullFor(revision)) {
      respond({ kind: "busy" });
    } else {
      this.compute(revision, (result) => this.#answer(result, respond));
    }
  }

  #isFullFor(revision: number): boolean {
    const isShared = this.#jobs.some((job) => job.revision === revision);
    return !isShared && this.#jobs.length >= WAITING_MAX;
  }

  #answer(result: HashResult, respond: (answer: HashAnswer) => void): void {
    const currentRevision = this.#parts.store.revision();
    if (typeof result === "string") respond({ kind: result, currentRevision });
    else respond({ kind: "hash", hash: result, currentRevision });
  }

  #begin(): void {
    const { store, committer, background } = this.#parts;
    const job = this.#jobs[0];
    if (job === undefined) return;
    const hashing = store.beginHash(job.revision, true);
    if (typeof hashing === "string") {
      this.#finish(job, hashing);
      return;
    }
    assert(hashing instanceof KeyValueHashTask, "an uncached hash");
    this.#running = hashing;
    // Only committed rows are hashed, so a commit comes first.
    committer.commit(() => background.add(() => this.#step(job, hashing)));
  }

  #step(job: Job, hashing: KeyValueHashTask): boolean {
    if (this.#stopped) return false;
    const done = hashing.step();
    if (done === false) return true;
    this.#running = null;
    this.#finish(job, done === true ? hashing.result() : done);
    return false;
  }

  /**
   * Ends a job and starts the next one before it calls back, because a caller may ask for another
   * hash at once.
   */
  #finish(job: Job, result: HashResult): void {
    this.#jobs.shift();
    this.#begin();
    for (const waiting of job.waiting) waiting(result);
  }
}

/**
 * Compares the data of the members, as etcd does, and raises the alarm CORRUPT for damaged ones.
 * Three checks, each switched on by its own setting:
 *
 *   initial      once, before this member serves clients: it does not start if another member has different data at
 *                the revision that this one has on disk
 *   periodic     the leader compares the data at its newest revision with that of all other members
 *   compactions  the leader compares the hashes that compactions have already computed on every member
 *
 * Members that do not answer, or that are at another revision, are skipped: silence is no evidence.
 * The state machine enforces the alarm (alarm-gate.ts).
 */
import {
  AlarmRequestAlarmAction as Action,
  AlarmType,
  type EtcdError,
  encodeAlarmRequest,
} from "../../api/index.ts";
import { once } from "../../base/once.ts";
import type { Clock, Logger, Timer } from "../../io/index.ts";
import type { KeyValueHash, Store } from "../../mvcc/index.ts";
import { type Alarms, hexId } from "../../state/cluster/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import type { NodeView } from "../replication/node-view.ts";
import type { Proposer } from "../requests/proposer.ts";
import {
  compactionVerdict,
  type Finding,
  initialVerdict,
  periodicVerdict,
} from "./corruption-verdict.ts";
import type { MemberAnswer, MemberHashes } from "./member-hashes.ts";

export interface CorruptionChecks {
  /** Checks the data once before this member serves clients (feature InitialCorruptCheck). */
  readonly initial: boolean;
  /** Time between two periodic checks; 0 for none. */
  readonly periodMs: number;
  /** Time between two checks of compaction hashes; 0 for none (feature CompactHashCheck). */
  readonly compactionPeriodMs: number;
}

export interface CorruptionCheckerParts {
  readonly hashes: MemberHashes;
  readonly store: Store;
  readonly node: NodeView;
  readonly alarms: Alarms;
  readonly proposer: Pick<Proposer, "proposeAsLeader">;
  readonly reads: { wait(waiter: (problem: EtcdError | null) => void): void };
  readonly clock: Clock;
  readonly logger: Logger;
  readonly memberId: bigint;
}

/** Time for which the initial check waits for members that refuse connections. */
const CONNECT_PATIENCE_MS = 2000;

export class CorruptionChecker {
  readonly #parts: CorruptionCheckerParts;
  readonly #checks: CorruptionChecks;
  readonly #timers: (Timer | null)[] = [null, null];
  /** Newest compaction whose hashes were equal on all members. */
  #checkedRevision = 0;
  #stopped = false;

  constructor(parts: CorruptionCheckerParts, checks: CorruptionChecks) {
    this.#parts = parts;
    this.#checks = checks;
  }

  /** Starts the leader's checks. */
  start(): void {
    const { periodMs, compactionPeriodMs } = this.#checks;
    const { logger, memberId } = this.#parts;
    if (periodMs > 0) {
      const fields = { "local-member-id": hexId(memberId), interval: `${periodMs / 1000}s` };
      logger.info("enabled corruption checking", fields);
      this.#every(0, periodMs, (done) => this.periodicCheck(done));
    }
    if (compactionPeriodMs > 0) {
      this.#every(1, compactionPeriodMs, (done) => this.compactionCheck(done));
    }
  }

  stop(): void {
    this.#stopped = true;
    this.#parts.hashes.stop();
    for (const timer of this.#timers) timer?.cancel();
  }

  /**
   * Compares the data on disk with that of the other members. Called when the transport runs, but
   * before raft takes part. `done` gets the reason why this member must not start, or null.
   */
  initialCheck(done: (problem: string | null) => void): void {
    const { hashes, store, logger, memberId } = this.#parts;
    if (!this.#checks.initial) {
      done(null);
      return;
    }
    const id = { "local-member-id": hexId(memberId) };
    const timeout = `${hashes.timeoutMs / 1000}s`;
    logger.info("starting initial corruption check", { ...id, timeout });
    hashes.compute(store.revision(), (own) => {
      if (typeof own === "string") {
        done(`${hexId(memberId)} failed to fetch hash (${own} revision)`);
        return;
      }
      const question = questionOf(own);
      hashes.askAll(question, CONNECT_PATIENCE_MS, (answers) => {
        const { findings, mismatches } = initialVerdict(memberId, own, answers);
        this.#say(findings);
        if (mismatches > 0) {
          done(`${hexId(memberId)} found data inconsistency with peers`);
          return;
        }
        logger.info("initial corruption checking passed; no corruption", id);
        done(null);
      });
    });
  }

  /** Compares the newest data of all members, if this member leads. */
  periodicCheck(done: () => void): void {
    const { hashes, store, node, reads } = this.#parts;
    const term = node.term();
    if (!node.isLeader()) {
      done();
      return;
    }
    hashes.compute(store.revision(), (own) => {
      if (typeof own === "string") {
        this.#failed(`${own} revision`, done);
        return;
      }
      hashes.askAll(questionOf(own), 0, (answers) => {
        // After this read no follower can be ahead of this member's state.
        reads.wait((problem) => {
          if (this.#stopped) return;
          if (problem !== null) this.#failed(problem.message, done);
          else this.#again(own, (again) => this.#judge(term, own, again, answers, done));
        });
      });
    });
  }

  /** Compares the newest compaction that all members hashed, if this member leads. */
  compactionCheck(done: () => void): void {
    const { hashes, store, node, logger, memberId } = this.#parts;
    if (!node.isLeader()) {
      done();
      return;
    }
    const id = { "local-member-id": hexId(memberId) };
    logger.info("starting compact hash check", { ...id, timeout: `${hashes.timeoutMs / 1000}s` });
    const unchecked = store
      .compactionHashes()
      .filter((hash) => hash.hashRevision > this.#checkedRevision);
    this.#checkCompactions(node.term(), [...unchecked].reverse(), 0, done);
  }

  #checkCompactions(
    term: number,
    newestFirst: readonly KeyValueHash[],
    place: number,
    done: () => void,
  ): void {
    const { hashes, memberId, logger } = this.#parts;
    const finish = (checked: number) => {
      const fields = { "number-of-hashes-checked": checked };
      logger.info("finished compaction hash check", fields);
      done();
    };
    const own = newestFirst[place];
    if (own === undefined) {
      finish(place);
      return;
    }
    hashes.askAll(questionOf(own), 0, (answers) => {
      const verdict = compactionVerdict(memberId, own, answers);
      this.#say(verdict.findings);
      if (verdict.isWhole) {
        this.#checkedRevision = Math.max(this.#checkedRevision, own.hashRevision);
      }
      this.#accuse(term, verdict.accused);
      if (verdict.isSettled) finish(place + 1);
      else this.#checkCompactions(term, newestFirst, place + 1, done);
    });
  }

  /**
   * Repeats the hash of the same two revisions, if they are still the newest. A different result
   * means that this member's memory or disk cannot be trusted.
   */
  #again(own: KeyValueHash, done: (again: KeyValueHash | null) => void): void {
    const { hashes, store } = this.#parts;
    const isSame =
      store.revision() === own.hashRevision && store.compactRevision() === own.compactRevision;
    if (!isSame) {
      done(null);
      return;
    }
    hashes.compute(own.hashRevision, (again) => {
      const isComparable =
        typeof again !== "string" && again.compactRevision === own.compactRevision;
      done(isComparable ? again : null);
    });
  }

  #judge(
    term: number,
    own: KeyValueHash,
    again: KeyValueHash | null,
    answers: readonly MemberAnswer[],
    done: () => void,
  ): void {
    const { memberId, store } = this.#parts;
    const revision = store.revision();
    const compactRevision = store.compactRevision();
    const evidence = { leader: memberId, own, again, revision, compactRevision, answers };
    const verdict = periodicVerdict(evidence);
    this.#say(verdict.findings);
    this.#accuse(term, verdict.accused);
    done();
  }

  /**
   * Raises the alarm once for each member, and only in the term in which the evidence was gathered.
   */
  #accuse(term: number, members: readonly bigint[]): void {
    const { alarms, proposer, node, logger } = this.#parts;
    if (node.term() !== term) return;
    const known = alarms.list(AlarmType.CORRUPT);
    for (const memberID of members) {
      if (known.some(({ memberId }) => memberId === memberID)) continue;
      const request = { action: Action.ACTIVATE, memberID, alarm: AlarmType.CORRUPT };
      const proposed = proposer.proposeAsLeader(CommandKind.alarm, encodeAlarmRequest, request);
      const fields = { "member-id": hexId(memberID), alarm: "CORRUPT" };
      if (proposed) logger.error("detected data corruption; raising CORRUPT alarm", fields);
      else logger.warn("failed to raise CORRUPT alarm", fields);
    }
  }

  #failed(reason: string, done: () => void): void {
    const { logger, memberId } = this.#parts;
    const fields = { "local-member-id": hexId(memberId), error: reason };
    logger.warn("failed to check hash KV", fields);
    done();
  }

  #say(findings: readonly Finding[]): void {
    for (const { level, message, fields } of findings) this.#parts.logger[level](message, fields);
  }

  /** Repeats a check periodically. Two checks of one kind never overlap. */
  #every(slot: number, periodMs: number, check: (done: () => void) => void): void {
    this.#timers[slot] = this.#parts.clock.setTimer(periodMs, () => {
      this.#timers[slot] = null;
      const done = once(() => {
        if (!this.#stopped) this.#every(slot, periodMs, check);
      });
      check(done);
    });
  }
}

function questionOf({ hashRevision, compactRevision }: KeyValueHash) {
  return { revision: hashRevision, compactRevision };
}

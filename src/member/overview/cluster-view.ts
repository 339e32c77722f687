/**
 * Asks all members for their state. Members that are not connected are not asked, and it does not
 * wait for one that has just failed to answer. So a dead member delays nothing.
 */

import type { ClusterOverview } from "../../api/answers/index.ts";
import { EtcdError } from "../../api/index.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { jsonText } from "../../base/json-ids.ts";
import type { TopCaller } from "../../http/index.ts";
import {
  clockAheadMs,
  type Fact,
  needsPrefixes,
  type PrefixFacts,
  SELF_TEST_WAIT_MS,
  UNKNOWN,
} from "../../inspect/doctor/index.ts";
import type { PeerAnswer } from "../../peer/index.ts";
import { hexId, type Member } from "../../state/cluster/index.ts";
import type { EdgeParts } from "../network/edge-parts.ts";
import type { ExitNotices } from "./exit-notices.ts";
import { decodeAnswer, encodeAnswer, type MemberAnswer } from "./member-answer.ts";
import { overviewOf, type SeenMember } from "./overview-of.ts";
import { ownAnswer } from "./own-answer.ts";
import { SelfTest } from "./self-test.ts";

/** After its self-test, a peer has one election timeout to respond, but the caller must not time out. */
const ANSWER_MS_MAX = 4500;
/** Time for which a member that did not answer is not waited for. */
const SILENT_MS = 10_000;
/** Time for which the members' answers are used again. */
const KEPT_MS = 1000;

export class ClusterView {
  readonly #parts: EdgeParts;
  /** Name of the question by which members ask each other for their state. */
  readonly #question: string;
  /** Null while this member does not lead. */
  readonly #ledSeconds: () => number | null;
  readonly #exits: ExitNotices;
  readonly #selfTest: SelfTest;
  /** The members that did not answer the last time, and until when they are not waited for. */
  readonly #silentUntilMs = new Map<bigint, number>();
  #seen: Promise<readonly SeenMember[]> = Promise.resolve([]);
  #seenMs = Number.NEGATIVE_INFINITY;

  constructor(
    parts: EdgeParts,
    question: string,
    ledSeconds: () => number | null,
    exits: ExitNotices,
  ) {
    this.#parts = parts;
    this.#question = question;
    this.#ledSeconds = ledSeconds;
    this.#exits = exits;
    this.#selfTest = new SelfTest(parts);
  }

  /** Answers a question of another member. */
  async answer(): Promise<PeerAnswer> {
    return { status: 0, body: encodeAnswer(await this.#ownAnswer()) };
  }

  /**
   * Describes the cluster. With authentication on, only root may ask, as for most of etcd's
   * maintenance calls.
   */
  async read(caller: TopCaller): Promise<ClusterOverview | EtcdError> {
    const { member, config, clock } = this.#parts;
    const { access, state } = member;
    const isAuthEnabled = access.isOn();
    const refused = isAuthEnabled ? access.refuse(caller.context, "root") : null;
    if (refused !== null) return refused;
    const seen = await this.#look();
    const isScarce = seen.some(({ report }) => report !== null && needsPrefixes(report));
    const { last } = state.membership.restores;
    return overviewOf({
      seen,
      isOfEtcd: member.followsEtcd,
      nowMs: clock.wallMs(),
      alarms: state.alarms.list(),
      lastRestore: last
        ? { previousRevision: last.previousRevision, revision: last.revision }
        : undefined,
      isAuthEnabled,
      user: access.userName(caller.context) || null,
      // Finding the largest prefixes takes a while.
      space: isScarce ? await this.#space(caller) : UNKNOWN,
      archive: config.archive,
      archiveRetentionMs: config["archive-retention"],
    });
  }

  /** Returns the reports for `doctor` by member ID, as a JSON value. They include the result of `checked`. */
  async reports(includesPeers: boolean, checked?: Promise<unknown>): Promise<unknown> {
    if (includesPeers) await checked;
    const members = includesPeers
      ? await this.#look()
      : [{ id: this.#parts.member.memberId, answer: await this.#ownAnswer(checked) }];
    const reports = members.map(({ id, answer }) => [hexId(id), answer?.report]);
    return JSON.parse(jsonText(Object.fromEntries(reports)));
  }

  async #ownAnswer(checked?: Promise<unknown>): Promise<MemberAnswer> {
    // One after the other, a silent archive and a silent witness would exceed the timeout of `doctor`.
    await Promise.all([this.#selfTest.run(), checked]);
    return ownAnswer(this.#parts, this.#ledSeconds(), this.#selfTest, this.#exits);
  }

  /** Returns the largest prefixes, but only to callers that may see /debug/top. */
  async #space(caller: TopCaller): Promise<Fact<PrefixFacts>> {
    const { promise, resolve } = Promise.withResolvers<Fact<PrefixFacts>>();
    this.#parts.member.readTop(caller, (report) =>
      resolve(
        report instanceof EtcdError
          ? UNKNOWN
          : { prefixes: report.space, unattributedBytes: report.unattributedBytes },
      ),
    );
    return promise;
  }

  #look(): Promise<readonly SeenMember[]> {
    const { member, clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#seenMs < KEPT_MS) return this.#seen;
    this.#seenMs = nowMs;
    const members = member.state.membership.members().toSorted(byName);
    this.#seen = Promise.all(members.map((each) => this.#lookAt(each)));
    return this.#seen;
  }

  async #lookAt(each: Member): Promise<SeenMember> {
    const { member, transport, clock, config } = this.#parts;
    const isItself = each.id === member.memberId;
    const askedMs = clock.wallMs();
    const answer = isItself ? await this.#ownAnswer() : await this.#ask(each.id);
    const isReachable = answer !== null || !Number.isNaN(transport.activeSinceMs(each.id));
    const { id, name, isLearner, clientUrls } = each;
    return {
      id,
      // A member that follows etcd is without a name there.
      name: isItself ? config.name : name,
      isLearner,
      endpoint: clientUrls[0] ?? "",
      clientUrls,
      problem: isReachable ? null : `${config.name} has no connection to it`,
      isSeenFromPeer: true,
      answer,
      report:
        answer === null
          ? null
          : {
              ...answer.report,
              clockAheadMs: clockAheadMs(answer.wallMs, askedMs, clock.wallMs()),
            },
    };
  }

  #ask(id: bigint): Promise<MemberAnswer | null> {
    const { promise, resolve } = Promise.withResolvers<MemberAnswer | null>();
    const { config, transport, clock } = this.#parts;
    const timeoutMs = Math.min(SELF_TEST_WAIT_MS + config["election-timeout"], ANSWER_MS_MAX);
    transport.request(id, this.#question, EMPTY_BYTES, timeoutMs, (answer) => {
      // The end of a connection says nothing about the next one.
      const isSilent = answer === null && !Number.isNaN(transport.activeSinceMs(id));
      if (isSilent) this.#silentUntilMs.set(id, clock.monotonicMs() + SILENT_MS);
      else this.#silentUntilMs.delete(id);
      resolve(answer === null ? null : decodeAnswer(answer.body));
    });
    if (clock.monotonicMs() < (this.#silentUntilMs.get(id) ?? 0)) resolve(null);
    return promise;
  }
}

const { compare } = new Intl.Collator("en", { numeric: true });

function byName(a: Member, b: Member): number {
  return compare(a.name, b.name);
}

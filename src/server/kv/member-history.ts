/** Serves how keys changed, and which revision was the newest at a time. */
import {
  type CallContext,
  decodeKeyValue,
  type EtcdError,
  errContextCanceled,
  errEmptyKey,
  type HistoryService,
  type KeyChangeInit,
  type KeyHistoryRequest,
  type KeyHistoryResponseInit,
  type MemberInstruments,
  type RevisionAtRequest,
  type RevisionAtResponseInit,
  type UnaryCall,
} from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import { copyBytes, EMPTY_BYTES } from "../../base/bytes.ts";
import type { Background } from "../../io/index.ts";
import type { Store, WriteTimes } from "../../mvcc/index.ts";
import type { Need } from "../../state/auth/index.ts";
import { type KeyExpiries, rangeNeed } from "../../state/machine/index.ts";
import type { Access } from "../access/access.ts";
import type { Reads } from "../replication/reads.ts";
import type { ClusterClock } from "../requests/cluster-clock.ts";
import type { HeaderFactory } from "../requests/header-factory.ts";

/** An answer ends behind so much, so that none takes long. */
const CHANGES_MAX = 1000;
const BYTES_MAX = 1 << 20;

/** Address at which clients find older states of the cluster. */
export interface ArchiveAddress {
  readonly url: string;
  readonly endpoint: string;
}

export interface MemberHistoryParts {
  readonly store: Store;
  readonly times: WriteTimes;
  readonly expiries: KeyExpiries;
  readonly reads: Reads;
  readonly access: Access;
  readonly headers: HeaderFactory;
  readonly clusterClock: Pick<ClusterClock, "nowMs">;
  readonly background: Background;
  readonly archive: ArchiveAddress | undefined;
  readonly instruments: Pick<MemberInstruments, "archive">;
}

export class MemberHistory implements HistoryService {
  readonly #parts: MemberHistoryParts;
  readonly #openedSecond: number;

  constructor(parts: MemberHistoryParts) {
    this.#parts = parts;
    this.#openedSecond = Math.ceil(parts.clusterClock.nowMs() / 1000);
  }

  keyHistory(request: KeyHistoryRequest, call: UnaryCall<KeyHistoryResponseInit>): void {
    const { revision, limit, serializable } = request;
    const key = copyBytes(request.key);
    const need = rangeNeed({ key, range_end: EMPTY_BYTES });
    this.#answer(call, serializable, need, () => {
      if (key.length === 0) call.fail(errEmptyKey);
      else {
        const steps = this.#historyOf(key, revision, limit, call);
        this.#parts.background.run(steps, (response) =>
          response === null ? call.fail(errContextCanceled) : call.succeed(response),
        );
      }
    });
  }

  revisionAt(
    { second, serializable }: RevisionAtRequest,
    call: UnaryCall<RevisionAtResponseInit>,
  ): void {
    this.#answer(call, serializable, "login", () =>
      call.succeed(this.#revisionAt(second, call.context)),
    );
  }

  /** Answers at once or, unless the call is serializable, when this member's state is as new as the call. */
  #answer(call: UnaryCall<never>, serializable: boolean, need: Need, serve: () => void): void {
    const answer = (failure: EtcdError | null): void => {
      const error = failure ?? this.#refusal(call.context, need);
      if (error !== null) call.fail(error);
      else if (call.aborted) call.fail(errContextCanceled);
      else serve();
    };
    if (serializable) answer(null);
    else this.#parts.reads.wait(answer);
  }

  #refusal(context: CallContext, need: Need): EtcdError | null {
    const { access } = this.#parts;
    return access.isOn() ? access.refuse(context, need) : null;
  }

  /** Returns null as soon as the caller has left. */
  *#historyOf(
    key: Uint8Array,
    revision: number,
    limit: number,
    call: UnaryCall<never>,
  ): Steps<KeyHistoryResponseInit | null> {
    const { store, times, headers, expiries } = this.#parts;
    const countMax = limit > 0 ? Math.min(limit, CHANGES_MAX) : CHANGES_MAX;
    const latest = store.revision();
    const changes: KeyChangeInit[] = [];
    let more = false;
    let bytes = 0;
    /** Revision at which the next step continues; 0 if none is needed. */
    let next = revision > 0 ? Math.min(revision, latest) : latest;
    for (;;) {
      if (call.aborted) return null;
      const from = next;
      next = 0;
      store.visitHistory(key, from, (at, isDeletion, kv) => {
        more = changes.length === countMax || bytes > BYTES_MAX;
        if (more) return false;
        bytes += kv.length;
        // The record may be a view of a cached page, which a later turn can reuse.
        const event = { type: isDeletion ? 1 : 0, kv: decodeKeyValue(copyBytes(kv)) };
        if (event.kv.lease !== 0n) Object.assign(event.kv, expiries.fieldsAt(store.view(at), key));
        changes.push({ event, second: times.secondOf(at) });
        budget.spendItem(kv.length);
        if (budget.isSpent() && at > store.compactRevision()) next = at - 1;
        return next === 0;
      });
      if (next === 0) break;
      yield;
    }
    const compact_revision = Math.max(0, store.compactRevision());
    return { header: headers.header(latest), changes, more, compact_revision };
  }

  #revisionAt(second: number, context: CallContext): RevisionAtResponseInit {
    const { store, times, headers, clusterClock } = this.#parts;
    const nowSecond = Math.ceil(clusterClock.nowMs() / 1000);
    const archive = this.#refusal(context, "root") === null ? this.#parts.archive : undefined;
    const span = { revision: store.revision(), compactRevision: store.compactRevision() };
    const found = times.revisionAt(second, span, nowSecond);
    const answer = {
      header: headers.header(span.revision),
      archive: archive?.url,
      archive_endpoint: archive?.endpoint,
      has_archive: this.#parts.archive !== undefined,
      archive_timeline: this.#parts.instruments.archive?.timeline(),
      compact_revision: Math.max(0, span.compactRevision),
    };
    if (found === "compacted") return answer;
    if (typeof found !== "number") return { ...answer, known_from: found.knownFrom || nowSecond };
    const known_from = this.#knownFrom(found);
    return second < known_from ? { ...answer, known_from } : { ...answer, revision: found };
  }

  /**
   * An offline restore or a recovery raises the revision, but keeps the earlier times and records none of its own. So
   * another store may have served until this member opened, or until the next write. Returns that second, or 0 for
   * any other revision.
   */
  #knownFrom(revision: number): number {
    const { store, times } = this.#parts;
    if (revision !== store.compactRevision() || times.secondOf(revision) === 0) return 0;
    let isWrite = false;
    store.readChanges(revision, 0, (event) => {
      isWrite = event.revision === revision;
      return false;
    });
    if (isWrite) return 0;
    const nextSecond = revision < store.revision() ? times.secondOf(revision + 1) : 0;
    return Math.min(this.#openedSecond, nextSecond || Number.POSITIVE_INFINITY);
  }
}

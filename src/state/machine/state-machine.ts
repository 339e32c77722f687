/**
 * Applies committed log entries: it writes their effects into the database's batch and returns
 * their replies. The result depends only on the log, so it is the same on all members. The time for
 * leases comes from the caller, and only a leader uses it.
 *
 * Every entry moves the applied index in the same batch as its effects, even if it fails
 * (etcd#13766, etcd#11651). Entries that were applied before a crash are skipped.
 *
 * Deletes, transactions and lease revocations run in steps, between which readers see the previous
 * revision and the database does not commit. Their replies hold no records (pending-response.ts).
 */
import {
  AlarmRequestAlarmAction,
  type CompactionResponseInit,
  type DeleteRangeRequest,
  decodeAlarmRequest,
  decodeAuthRoleDeleteRequest,
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodeInternalAuthenticateRequest,
  decodeMembershipClusterVersionSetRequest,
  decodeMembershipDowngradeInfoSetRequest,
  decodePrefixQuotaSetRequest,
  decodePutRequest,
  decodeSettingSetRequest,
  decodeTxnRequest,
  EtcdError,
  errAuthNotEnabled,
  errAuthOldRevision,
  errLeaseNotFound,
  errTimeout,
  errTooManyIdempotencyKeys,
  GrpcCode,
  type TxnRequest,
} from "../../api/index.ts";
import { assert } from "../../base/assert.ts";
import { budget, type Steps } from "../../base/budget.ts";
import { ENTRY_MEMBERSHIP } from "../../base/entry-kind.ts";
import { NewerFormat } from "../../base/newer-format.ts";
import type { Database } from "../../database/index.ts";
import type { Store, WriteTimes } from "../../mvcc/index.ts";
import { type AuthStore, MEMBER_ITSELF } from "../auth/index.ts";
import type { Alarms, Membership } from "../cluster/index.ts";
import type { Lessor } from "../lease/index.ts";
import { applyAlarm } from "./alarm-command.ts";
import { alarmGate } from "./alarm-gate.ts";
import { applyGuardedPut, applyPlainPut } from "./apply-received.ts";
import { applyAuthChange, isAuthChange } from "./auth-command.ts";
import { chainRows, loadChain } from "./chain-rows.ts";
import { type Command, CommandKind } from "./command.ts";
import { decodeCommand, isExpiry, kindOf } from "./command-codec.ts";
import { ApplyCounters } from "./counters.ts";
import { EntryChain } from "./entry-chain.ts";
import { EtcdJudge } from "./etcd-judge.ts";
import type { IdempotencyRecords } from "./idempotency-records.ts";
import { beginSteppedWrite, hasTtl, KvWriter } from "./kv-writer.ts";
import { decodeLargeTxn, isLargeTxnCommand } from "./large-txn.ts";
import { LeaseCommands } from "./lease-commands.ts";
import {
  applyMemberAttributes,
  applyMembership,
  type MembershipListener,
  type MembershipReply,
} from "./membership-change.ts";
import { decodeMembershipEntry } from "./membership-entry.ts";
import { deleteRangeNeed, putNeed, refuse, txnNeed } from "./needs.ts";
import { PendingResponse } from "./pending-response.ts";
import { errorOfRevision } from "./range.ts";
import { outcomeOf } from "./recorded-outcome.ts";
import { repeatWrite } from "./repeated-write.ts";
import {
  decodeRestoreCancellation,
  decodeRestoreRequest,
  type RestoreRequest,
} from "./restore-request.ts";
import { checkPath, choosePath, runPath } from "./txn.ts";

export interface StateMachineParts {
  readonly database: Database;
  readonly store: Store;
  readonly times: WriteTimes;
  readonly idempotency: IdempotencyRecords;
  readonly lessor: Lessor;
  readonly membership: Membership;
  readonly alarms: Alarms;
  readonly auth: AuthStore;
  /** Version of the etcd whose log this member took over; 0 if unknown. */
  readonly previousEtcdVersion?: number;
  /** Called with each new token, so that every member knows it. */
  readonly onToken: (userName: string, token: string) => void;
}

/** Response without ids and term in its header, a `PendingResponse`, or an error. */
export type Reply = object | EtcdError;

/** Entry of the log, with the parts that the state machine needs. */
export interface LogEntry {
  readonly term: number;
  readonly index: number;
  /** Kind of the entry, see base/entry-kind.ts. */
  readonly kind: number;
  readonly data: Uint8Array;
}

/** Receives every reply. Only the member `origin` has a caller that waits for it. */
export type ReplySink = (requestId: number, kind: number, reply: Reply, origin: number) => void;

type Kinds = typeof CommandKind;
/** The kinds that a decoded command can have. The other two are decoded as the write that they contain. */
type DecodedKind = Kinds[Exclude<keyof Kinds, "idempotentWrite" | "expiringWrite">];
type AuthKind = Kinds[Extract<keyof Kinds, `auth${string}`>];

interface UnfinishedEntry {
  readonly entry: LogEntry;
  readonly command: Command;
  readonly steps: Steps<Reply>;
}

/** Amount of a half-applied entry that is kept in memory before it is spilled to the file. */
const SPILL_BYTES = 1 << 20;
const SPILL_WRITES = 16_384;

const PERMISSIONS_PER_STEP = 256;

const errInvalidRestore = new EtcdError(
  GrpcCode.InvalidArgument,
  "etcdserver: invalid restore request",
);
const errEndedRestore = new EtcdError(
  GrpcCode.FailedPrecondition,
  "etcdserver: this restore has already been applied or canceled",
);

const NOTHING = (): void => {};

export class StateMachine {
  readonly counters = new ApplyCounters();
  readonly chain = new EntryChain();
  readonly #parts: StateMachineParts;
  readonly #etcd: EtcdJudge;
  readonly #leases: LeaseCommands;
  /** The entry that is being applied in steps. */
  #unfinished: UnfinishedEntry | null = null;
  /** Revision before the command that is being applied. */
  #revisionBefore = 0;
  /** True if the latest command with an idempotency key has found a record. */
  #isRepeat = false;
  /** Last entry by which a client changed a key since this object was created; 0 if there is none. */
  lastWriteIndex = 0;
  /** Whether the latest command ended with an error, even if no caller waited for it. */
  wasRejected = false;

  constructor(parts: StateMachineParts) {
    this.#parts = parts;
    this.#etcd = new EtcdJudge(parts);
    this.#leases = new LeaseCommands(parts, this.counters);
    parts.database.appliedRows = () => chainRows(this.chain);
    this.reload();
  }

  /** Must be called after the database and the store have been replaced. */
  reload(): void {
    loadChain(this.chain, this.#parts.database, this.#parts.store);
  }

  appliedIndex(): number {
    return this.#parts.database.appliedIndex();
  }

  appliedTerm(): number {
    return this.#parts.database.appliedTerm();
  }

  /**
   * Applies the next committed entry. The sink gets the reply if somebody may wait for it; that of a
   * membership change has kind 0 and comes after `onMembership`.
   *
   * Returns false if the budget was spent before the entry was finished. The caller then renews the
   * budget, spills the database if `needsSpill` says so, and repeats the call with the same entry.
   */
  apply(entry: LogEntry, sink: ReplySink, onMembership: MembershipListener): boolean {
    const appliedIndex = this.#parts.database.appliedIndex();
    if (entry.index <= appliedIndex) return true;
    // The texts of asserts are made only if they fail, because this runs for every entry.
    if (entry.index !== appliedIndex + 1) {
      assert(false, `entry ${entry.index} does not follow the applied ${appliedIndex}`);
    }
    if (this.#unfinished !== null) {
      if (this.#unfinished.entry.index === entry.index) return this.#resume(sink);
      // A received snapshot has overtaken that entry.
      this.#unfinished = null;
    }
    if (entry.kind === ENTRY_MEMBERSHIP) {
      this.#applyMembership(entry, sink, onMembership);
    } else if (entry.data.length === 0) {
      this.#parts.times.noteLeader(this.#parts.store.revision(), entry.term, this.appliedTerm());
      this.#applied(entry, 0);
    } else {
      const command = decodeCommand(entry.data);
      if (command === null) assert(false, `log entry ${entry.index} contains no command`);
      this.#parts.membership.neededRelease.note(kindOf(entry.data));
      this.#revisionBefore = this.#parts.store.revision();
      const reply = this.#applyCommand(entry, command);
      if (reply === null) return this.#resume(sink);
      this.#finish(entry, command, reply, sink);
    }
    return true;
  }

  /**
   * Returns the request of the next entry if that is a restore that takes effect. The caller must then adopt the image
   * (restore-image.ts) instead of calling `apply`. A rejected restore is applied like any other entry.
   */
  restoreAt(entry: LogEntry): RestoreRequest | null {
    if (kindOf(entry.data) !== CommandKind.restore || entry.kind === ENTRY_MEMBERSHIP) return null;
    const command = entry.index === this.appliedIndex() + 1 ? decodeCommand(entry.data) : null;
    const request = command === null ? null : this.#checkRestore(command);
    return request instanceof EtcdError ? null : request;
  }

  #checkRestore(command: Command): RestoreRequest | EtcdError {
    const request = decodeRestoreRequest(command.request);
    if (request === null) return errInvalidRestore;
    // A proposal may reach the log twice, or after the members have removed its image.
    if (this.#parts.membership.restores.hasEnded(request.id)) return errEndedRestore;
    return refuse(this.#parts.auth, command, () => "root") ?? request;
  }

  #cancelRestore(id: string): Reply {
    this.#parts.membership.restores.cancel(id);
    return {};
  }

  /** Applies an entry without a pause and drops its reply, for replays outside of a member. */
  applyNow(entry: LogEntry): void {
    for (budget.renew(); !this.apply(entry, NOTHING, NOTHING); budget.renew()) {
      if (this.needsSpill()) this.#parts.database.spillNow();
    }
  }

  /** Returns the request ID of the half-applied entry, or 0. */
  unfinishedRequestId(): number {
    return this.#unfinished?.command.requestId ?? 0;
  }

  /** Returns whether a half-applied entry holds so much memory that the database must spill it. */
  needsSpill(): boolean {
    const { database } = this.#parts;
    return database.heldBytes() >= SPILL_BYTES || database.heldWrites() >= SPILL_WRITES;
  }

  /** Finishes a half-applied entry, if there is one, so that a stopping member can commit. */
  finishEntry(): void {
    const { database } = this.#parts;
    while (database.areCommitsHeld()) {
      if (this.needsSpill()) {
        database.spill(() => this.finishEntry());
        return;
      }
      budget.renew();
      this.#resume(NOTHING);
    }
  }

  /** Runs one step of the unfinished entry. Returns true if it was the last one. */
  #resume(sink: ReplySink): boolean {
    const { entry, command, steps } = this.#unfinished!;
    const step = steps.next();
    if (!step.done) return false;
    this.#unfinished = null;
    this.#finish(entry, command, step.value, sink);
    return true;
  }

  #finish(entry: LogEntry, command: Command, reply: Reply, sink: ReplySink): void {
    const { database, store, lessor } = this.#parts;
    lessor.endEntry();
    this.wasRejected = reply instanceof EtcdError;
    if (command.idempotency !== null && !this.#isRepeat) {
      const outcome = outcomeOf(command, reply, this.#revisionBefore);
      if (outcome !== null) this.#parts.idempotency.add(command.idempotency, outcome);
    }
    // This comes before the reply, whose receiver may commit the database at once.
    this.#applied(entry, command.origin);
    if (database.areCommitsHeld()) database.releaseCommits();
    if (command.requestId === 0) return;
    if (store.revision() !== this.#revisionBefore && !isExpiry(command.kind)) {
      this.lastWriteIndex = entry.index;
    }
    sink(command.requestId, command.kind, reply, command.origin);
  }

  #beginSteps(entry: LogEntry, command: Command, steps: Steps<Reply>): null {
    this.#unfinished = { entry, command, steps };
    return null;
  }

  /** Each member converts etcd's entries, whose origin is 0, by itself, so their data is not compared. */
  #applied({ index, term, data }: LogEntry, origin: number): void {
    this.chain.add(index, term, origin === 0 ? null : data, this.#parts.store.revision());
    this.#parts.database.setApplied(index, term);
  }

  /** Returns null if the command runs in steps, none of which has run yet. */
  #applyCommand(entry: LogEntry, command: Command): Reply | null {
    if (command.idempotency !== null) {
      const { idempotency } = this.#parts;
      const record = idempotency.find(command.idempotency);
      this.#isRepeat = record !== null;
      if (record !== null) {
        return this.#beginSteps(entry, command, repeatWrite(this.#parts, command, record));
      }
      if (idempotency.isOverdue(command.idempotency)) return errTimeout;
      if (!idempotency.hasRoom(command.idempotency)) return errTooManyIdempotencyKeys;
    }
    if (!command.isFromEtcd && isLargeTxnCommand(command)) {
      return this.#beginSteps(entry, command, this.#largeTxnSteps(command));
    }
    const refused = command.isFromEtcd
      ? this.#etcd.refuse(command)
      : alarmGate(this.#parts.alarms, command);
    if (refused !== null) return refused;
    const kind = command.kind as DecodedKind;
    switch (kind) {
      case CommandKind.put:
        return this.#put(command);
      case CommandKind.deleteRange:
        return this.#deleteRange(entry, command);
      case CommandKind.txn:
        return this.#txn(entry, command);
      case CommandKind.compaction:
        return this.#compact(command);
      case CommandKind.leaseGrant:
      case CommandKind.deadlineGrant:
        return this.#leases.grant(command);
      case CommandKind.deadlineWrite:
        return this.#leases.removeUnused(command);
      case CommandKind.deadlineUpdate:
      case CommandKind.boundedExpiry:
        return this.#beginSteps(entry, command, this.#leases.updateDeadlines(command));
      case CommandKind.leaseRevoke:
        return this.#beginSteps(entry, command, this.#leases.revoke(command));
      case CommandKind.leaseCheckpoint:
      case CommandKind.clockStep:
        return this.#leases.checkpoint(command);
      case CommandKind.alarm:
        return this.#alarm(command);
      case CommandKind.clusterVersionSet: {
        const request = decodeMembershipClusterVersionSetRequest(command.request);
        this.#parts.membership.setClusterVersion(request.ver);
        return {};
      }
      case CommandKind.downgradeInfoSet: {
        const { enabled, ver } = decodeMembershipDowngradeInfoSetRequest(command.request);
        this.#parts.membership.setDowngradeTarget(enabled ? ver : "");
        return {};
      }
      case CommandKind.clusterSizeSet:
      case CommandKind.compactWhenFullSet:
      case CommandKind.settingSet: {
        const { name, value } = decodeSettingSetRequest(command.request);
        this.#parts.membership.settings.set(name, value);
        return {};
      }
      case CommandKind.prefixQuotaSet:
        this.#parts.membership.prefixQuotas.set(decodePrefixQuotaSetRequest(command.request));
        return {};
      case CommandKind.memberAttributesSet:
        applyMemberAttributes(this.#parts.membership, command.request);
        return {};
      case CommandKind.restore: {
        const canceled = decodeRestoreCancellation(command.request);
        if (canceled !== null) {
          return refuse(this.#parts.auth, command, () => "root") ?? this.#cancelRestore(canceled);
        }
        const error = this.#checkRestore(command);
        assert(error instanceof EtcdError, "a restore is applied by adopting its image");
        return error;
      }
      case CommandKind.raiseRevision:
        this.#parts.store.raise(decodeCompactionRequest(command.request).revision);
        return {};
      case CommandKind.authenticate:
        return this.#authenticate(command);
      case CommandKind.authRoleDelete:
        return (
          refuse(this.#parts.auth, command, () => "root") ??
          this.#beginSteps(entry, command, this.#roleDeleteSteps(command))
        );
      default:
        // This fails to compile if a row of the command table has no case.
        kind satisfies AuthKind;
        if (isAuthChange(command.kind)) return this.#changeAuth(command);
        // Guessing at a newer version's command would make this member's data differ.
        throw new NewerFormat(`the log, with its command of unknown kind ${command.kind},`);
    }
  }

  #emptyResponse(): Reply {
    return { header: { revision: this.#parts.store.revision() } };
  }

  /**
   * Registers a token, for which a member has checked the password. It is refused if users changed
   * since the check, because the password may be an old one. For entries of etcd's log the time of
   * the check is unknown, and etcd accepts them all.
   */
  #authenticate(command: Command): Reply {
    const { auth, onToken } = this.#parts;
    if (!auth.isEnabled()) return errAuthNotEnabled;
    const { authRevision } = command;
    const isCurrent = authRevision === auth.revision();
    if (!isCurrent && authRevision !== MEMBER_ITSELF.authRevision) return errAuthOldRevision;
    const { name, simple_token: letters } = decodeInternalAuthenticateRequest(command.request);
    // The token names this entry, so that a member that has not applied it yet knows that it must
    // wait. Tokens of etcd name the entry before.
    const index = this.appliedIndex() + (command.isFromEtcd ? 0 : 1);
    const token = `${letters}.${index}`;
    onToken(name, token);
    return { ...this.#emptyResponse(), token };
  }

  #changeAuth(command: Command): Reply {
    const { auth } = this.#parts;
    return (
      refuse(auth, command, () => "root") ?? applyAuthChange(auth, command) ?? this.#emptyResponse()
    );
  }

  *#roleDeleteSteps({ request }: Command): Steps<Reply> {
    const { auth, database } = this.#parts;
    database.holdCommits();
    const { role } = decodeAuthRoleDeleteRequest(request);
    return (yield* auth.deleteRole(role)) ?? this.#emptyResponse();
  }

  #put(command: Command): Reply {
    const { store, lessor, auth } = this.#parts;
    const revision = auth.isEnabled() ? 0 : applyPlainPut(command, store, lessor, this.counters);
    return revision > 0 ? { header: { revision } } : this.#decodedPut(command);
  }

  #decodedPut(command: Command): Reply {
    const { store, lessor, auth } = this.#parts;
    const request = decodePutRequest(command.bytes, command.requestStart);
    const refused = refuse(auth, command, () => putNeed(request, lessor));
    if (refused !== null) return refused;
    const needsLease = request.lease !== 0n && !hasTtl(request, command.startMs);
    if (needsLease && !lessor.has(request.lease)) return errLeaseNotFound;
    const writer = new KvWriter(store, lessor, this.counters, command);
    const response = writer.put(request);
    if (!(response instanceof EtcdError)) return writer.end(response);
    writer.end({});
    return response;
  }

  #deleteRange(entry: LogEntry, command: Command): Reply | null {
    const request = decodeDeleteRangeRequest(command.request);
    const refused = refuse(this.#parts.auth, command, () => deleteRangeNeed(request));
    return refused ?? this.#beginSteps(entry, command, this.#deleteSteps(request));
  }

  *#deleteSteps(request: DeleteRangeRequest): Steps<Reply> {
    const writer = beginSteppedWrite(this.#parts, this.counters);
    return writer.end(yield* writer.deleteRange(request));
  }

  #txn(entry: LogEntry, command: Command): Reply | null {
    const { store, lessor, auth } = this.#parts;
    if (!auth.isEnabled()) {
      const response = applyGuardedPut(command, store, lessor, this.counters);
      if (response !== null) return response;
    }
    const request = decodeTxnRequest(command.bytes, command.requestStart);
    const refused = refuse(auth, command, () => txnNeed(request, lessor));
    return refused ?? this.#beginSteps(entry, command, this.#txnSteps(request, command));
  }

  *#largeTxnSteps(command: Command): Steps<Reply> {
    const { alarms, auth, lessor } = this.#parts;
    const request = yield* decodeLargeTxn(command);
    const refused = alarmGate(alarms, command, request);
    if (refused !== null) return refused;
    if (auth.isEnabled()) {
      const need = txnNeed(request, lessor);
      // The user is checked even if the transaction needs no key.
      for (let at = 0; at === 0 || at < need.length; at += PERMISSIONS_PER_STEP) {
        yield;
        const denied = auth.refuse(command, need.slice(at, at + PERMISSIONS_PER_STEP));
        if (denied !== null) return denied;
        budget.spend(PERMISSIONS_PER_STEP);
      }
    }
    const reply = yield* this.#txnSteps(request, command);
    if (reply instanceof EtcdError) return reply;
    const pending = reply instanceof PendingResponse ? reply : new PendingResponse(reply, []);
    pending.hasManyOperations = true;
    return pending;
  }

  *#txnSteps(request: TxnRequest, command: Command): Steps<Reply> {
    const { store, lessor } = this.#parts;
    const path = yield* choosePath(store.view(), request);
    const error = yield* checkPath(store, lessor, path, command.startMs);
    if (error !== null) return error;
    const writer = beginSteppedWrite(this.#parts, this.counters, command);
    const response = yield* runPath(writer, path);
    this.counters.txns++;
    return writer.end(response);
  }

  #compact(command: Command): CompactionResponseInit | EtcdError {
    const { store } = this.#parts;
    const refused = refuse(this.#parts.auth, command, () => "root");
    if (refused !== null) return refused;
    const problem = store.scheduleCompaction(decodeCompactionRequest(command.request).revision);
    if (problem !== undefined) return errorOfRevision(problem);
    return { header: { revision: store.revision() } };
  }

  /** Lists or changes alarms. Every user may list them. */
  #alarm(command: Command): Reply {
    const request = decodeAlarmRequest(command.request);
    const isLook = request.action === AlarmRequestAlarmAction.GET;
    const refused = refuse(this.#parts.auth, command, () => (isLook ? "login" : "root"));
    return refused ?? applyAlarm(this.#parts.alarms, request);
  }

  #applyMembership(entry: LogEntry, sink: ReplySink, onMembership: MembershipListener): void {
    const { membership } = this.#parts;
    const request = decodeMembershipEntry(entry.data);
    if (request === null) assert(false, `log entry ${entry.index} contains no membership change`);
    const outcome = applyMembership(membership, request);
    this.#applied(entry, request.origin);
    onMembership(entry.index, outcome instanceof EtcdError ? null : outcome);
    if (request.requestId === 0) return;
    const reply: MembershipReply | EtcdError =
      outcome instanceof EtcdError ? outcome : { members: membership.members() };
    sink(request.requestId, 0, reply, request.origin);
  }
}

/**
 * Keeps a member's commands until a log outside of Raft has ordered them, and applies that log. Raft only receives
 * committed entries, so nothing is ever undone. `archive/shared/README.md` describes the protocol.
 */
import {
  AlarmType,
  EtcdError,
  encoded,
  encodeLeaseCheckpointRequest,
  encodeLeaseRevokeRequest,
  errRequestTooManyRequests,
  errTimeout,
  GrpcCode,
} from "../../api/index.ts";
import { hasFreeMemory, pause } from "../../io/index.ts";
import { ENTRY_COMMAND, ENTRY_MEMBERSHIP, type Entry } from "../../raft/index.ts";
import { MEMBER_ITSELF } from "../../state/auth/index.ts";
import { CommandKind, encodeCommand, kindOf } from "../../state/machine/index.ts";
import { expiryRequest } from "../lease/deadlines.ts";
import type { CommandSequencer } from "../replication/fence.ts";
import type { Caller } from "../requests/proposal-queue.ts";
import { originOf } from "../requests/proposer.ts";
import { SMALL_STEP_SECONDS_MAX } from "../requests/second-marks.ts";
import type { Member } from "../wiring/member.ts";
import { DatedLeases, type Renewals } from "./dated-leases.ts";
import type { OutsideLog } from "./outside-log.ts";
import { WaitingCalls } from "./waiting-calls.ts";

/** Every object of the log has the dates of all ordinary leases. */
const LEASES_MAX = 4096;
/** Memory of a waiting command, apart from its data. */
const COMMAND_BYTES = 512;
/** A download needs more than this, so it then either sheds garbage or fails with a clear error. */
const FREE_BYTES_MIN = 12 << 20;
/** Time after a deadline from which reads no longer wait for an exclusive owner to expire its key. */
const OWNER_DELAY_MS_MAX = 3000;
const KEYS_MAX = 16_384;
/** Time for which the record of an idempotency key certainly lasts, beyond the lag that a command may have. */
const RECORD_MS_MIN = 45_000;
const UNSUPPORTED =
  /^(?:AuthEnable|UserAdd|RoleAdd|Member(?:Add|Remove|Update|Promote)|MoveLeader|Downgrade|Restore)$/;

interface Waiting {
  readonly data: Uint8Array;
  readonly untilMs: number;
  readonly caller: Caller | null;
}

export class Sequencer implements CommandSequencer {
  readonly calls: WaitingCalls;
  readonly #member: Member;
  readonly #log: OutsideLog;
  readonly #leases: DatedLeases;
  readonly #waiting = new Set<Waiting>();
  /** The member's latest decision of each kind. It causes no write of its own, and goes with the next one. */
  readonly #decisions = new Map<number, Uint8Array>();
  /** The entries with which a new store begins, which are the same in every program. */
  readonly #founding: readonly Entry[];
  /** The latest idempotency keys, each with the store's time at its first use. */
  readonly #keys = new Map<string, number>();
  #waitingBytes = 0;
  #waitingGrants = 0;
  #isStopped = false;

  /** The member must not have started. `renewals` are those of the last object that its state includes. */
  constructor(member: Member, log: OutsideLog, renewals: Renewals | undefined) {
    const { parts, options, node, state, edge } = member;
    this.#member = member;
    this.#log = log;
    this.#founding = node.appliedIndex() === 0 ? [...node.entriesFrom(1, Infinity)] : [];
    this.#leases = new DatedLeases(state.lessor);
    this.#leases.update(renewals);
    this.calls = new WaitingCalls({
      log,
      clock: options.clock,
      logger: options.logger,
      timeoutMs: edge.requestTimeoutMs,
      appliedSecond: () => state.times.latestSecond(),
      bytesMax: () => parts.memory.shares.requestBytes / 2,
      timeoutError: () => this.timeoutError(),
    });
    parts.fence.sequencer = this;
    parts.fence.owner = { applyLimit: () => Infinity, isOwner: (ms) => this.#mayRead(ms) };
    parts.clusterClock.source = log.time;
    // Expiries are decided in `draft`, on the exact state that their object follows.
    parts.leaseExpiry.stop();
    parts.deadlines.suspend();
    // The history belongs to all programs, and their limits may differ.
    parts.reclaimer.isSuspended = () => true;
  }

  stop(error: EtcdError): void {
    this.#isStopped = true;
    this.calls.failAll(error);
  }

  refuse(operation: string): EtcdError | null {
    if (!UNSUPPORTED.test(operation)) return null;
    return refusal(
      "a shared store does not support authentication, membership changes or live restores",
    );
  }

  /** Called for each request that times out. */
  timeoutError(): EtcdError {
    this.calls.expectsRetries = true;
    const owner = this.#log.owner();
    const cause =
      this.#log.defect() ??
      this.#log.lastError ??
      (owner && `${owner} owns the store, and only a write takes it over`);
    return cause ? new EtcdError(errTimeout.code, `${errTimeout.message}: ${cause}`) : errTimeout;
  }

  add(data: Uint8Array, caller: Caller | null): EtcdError | null {
    const { options, edge, parts } = this.#member;
    const [kind, defect, owner] = [kindOf(data), this.#log.defect(), this.#log.owner()];
    if (defect !== null) return refusal(defect);
    if (this.#hasOutlivedRecord(caller?.context.idempotencyKey)) return errTimeout;
    // `open` sets the history even for a program that only reads, and even listing the alarms is a command.
    const isSetting = kind === CommandKind.settingSet || kind === CommandKind.alarm;
    if (isSetting && owner !== null) return refusal(`${owner} owns the store`);
    if (this.#waitingBytes > parts.backlog.limits.pendingBytes) return errRequestTooManyRequests;
    if (kind === CommandKind.leaseGrant) {
      if (this.#leases.count + this.#waitingGrants >= LEASES_MAX)
        return refusal(`a shared store holds at most ${LEASES_MAX} leases and locks`);
      this.#waitingGrants++;
    }
    const untilMs = options.clock.monotonicMs() + edge.requestTimeoutMs;
    // The commands of one turn share an object.
    if (this.#waiting.size === 0) options.clock.soon(() => this.#log.wake());
    this.#waiting.add({ data, untilMs, caller: isSetting ? null : caller });
    this.#waitingBytes += COMMAND_BYTES + data.length;
    return null;
  }

  addDecision(data: Uint8Array): void {
    this.#decisions.set(kindOf(data), data);
  }

  isWatched(): boolean {
    return this.#member.state.hub.statistics().watchers > 0;
  }

  awaitsAudit(): boolean {
    return this.calls.hasWrite();
  }

  /** Returns for whom an object is needed. Nothing expires while nobody would notice, so an idle program is silent. */
  demand(): "none" | "background" | "caller" {
    this.#dropAbandoned();
    if (this.calls.hasWrite() && this.#log.needsTakeover()) return "caller";
    for (const { caller } of this.#waiting) if (caller !== null) return "caller";
    const { parts, state } = this.#member;
    // A full store rejects the writes with which its compaction would go.
    if (this.#decisions.has(CommandKind.compaction)) {
      if (parts.memory.isShort() || state.alarms.isActive(AlarmType.NOSPACE)) return "background";
    }
    const isObserved = this.isWatched() || parts.reads.waitingCount > 0;
    const isDue = this.#leases.hasUndated || this.#firstExpiryMs() <= this.#log.time.earliestMs();
    return this.#waiting.size > 0 || (isObserved && isDue) ? "background" : "none";
  }

  /** Numbers the waiting commands. They keep waiting until `settle` says that these entries are committed. */
  draft(
    after: Pick<Entry, "index" | "term">,
    bytesMax: number,
  ): { entries: Entry[]; renewals: Renewals; settle(): void } {
    const decisions = [...this.#decisions];
    const commands = [...this.#timedCommands(), ...this.#decisions.values()];
    const taken: Waiting[] = [];
    let bytes = 0;
    for (const waiting of this.#waiting) {
      if (bytes >= bytesMax) break;
      bytes += COMMAND_BYTES + waiting.data.length;
      taken.push(waiting);
      commands.push(waiting.data);
    }
    const entries = this.#founding.slice(after.index);
    const { term } = entries.at(-1) ?? after;
    for (const data of commands) {
      entries.push({ term, index: after.index + entries.length + 1, kind: ENTRY_COMMAND, data });
    }
    const settle = (): void => {
      for (const waiting of taken) this.#remove(waiting);
      for (const [kind] of decisions) this.#decisions.delete(kind);
    };
    return { entries, renewals: this.#leases.after(commands, this.#log.time.latestMs()), settle };
  }

  /** Applies committed entries. Returns the reason if the member must download the store instead. */
  async apply(entries: readonly Entry[], renewals?: Renewals): Promise<string | null> {
    const { node, parts, options } = this.#member;
    const added = entries.filter(({ index }) => index > node.lastIndex());
    if (added.some(needsDownload)) return "an exclusive owner has reconfigured the store";
    const bytes = added.reduce((sum, { data }) => sum + data.length, 0);
    if (!hasFreeMemory(options.memory, parts.memory.limitBytes, FREE_BYTES_MIN + 2 * bytes))
      return "this program is short of memory";
    for (const entry of added) {
      // A compaction that was decided under the previous retention may remove too much.
      if (kindOf(entry.data) === CommandKind.settingSet)
        this.#decisions.delete(CommandKind.compaction);
      node.raft.appendCommitted(entry);
    }
    parts.loop.wake();
    await new Promise<void>((resume) => options.clock.soon(resume));
    while (!this.#isStopped && node.appliedIndex() < node.lastIndex())
      await pause(options.clock, 1);
    if (!this.#isStopped) this.#leases.update(renewals);
    return null;
  }

  /** Called when the end of the log has been seen, or an audit has ended. */
  onProgress(): void {
    const { parts, options, state } = this.#member;
    if (state.lessor.isPrimary())
      this.#leases.setTimers(options.clock.monotonicMs(), this.#log.time.latestMs());
    const owner = this.#log.owner();
    if (
      owner !== null &&
      this.#firstExpiryMs() < this.#log.time.earliestMs() - OWNER_DELAY_MS_MAX
    ) {
      const remedy = "if it has stopped, make one put to take the store over";
      parts.reads.failWaiting(refusal(`${owner} owns the store, but expires no keys; ${remedy}`));
    }
    parts.reads.retry();
    this.calls.review();
  }

  /** A read needs everything that was committed when it arrived, and the expiries that were due by then. */
  #mayRead(arrivedMs: number | undefined): boolean {
    if (arrivedMs === undefined || !this.#log.hasReached(arrivedMs)) return false;
    if (this.#member.parts.reads.waitingCount === 0) return true;
    const waitedMs = this.#member.options.clock.monotonicMs() - arrivedMs;
    return this.#firstExpiryMs() > this.#log.time.earliestMs() - waitedMs;
  }

  #firstExpiryMs(): number {
    const { lessor, alarms } = this.#member.state;
    // The state machine would reject every expiry.
    if (alarms.isActive(AlarmType.CORRUPT)) return Number.POSITIVE_INFINITY;
    return Math.min(lessor.nextDeadlineMs, this.#leases.firstExpiryMs);
  }

  /** Returns the time mark and the expiries that precede the commands of an object. */
  #timedCommands(): Uint8Array[] {
    const { state, memberId } = this.#member;
    const { userName, authRevision } = MEMBER_ITSELF;
    const commands: Uint8Array[] = [];
    const add = (kind: number, request: Uint8Array): void => {
      commands.push(encodeCommand(kind, originOf(memberId), 0, userName, authRevision, request));
    };
    const second = Math.floor(this.#log.time.nowMs() / 1000);
    const mark = encoded(encodeLeaseCheckpointRequest, { second });
    const aheadSeconds = state.times.latestSecond() - second;
    if (aheadSeconds < 0) add(CommandKind.leaseCheckpoint, mark);
    else if (aheadSeconds > SMALL_STEP_SECONDS_MAX) add(CommandKind.clockStep, mark);
    const nowMs = this.#log.time.earliestMs();
    if (state.lessor.nextDeadlineMs <= nowMs)
      add(CommandKind.boundedExpiry, encoded(encodeLeaseCheckpointRequest, expiryRequest(nowMs)));
    for (const ID of this.#leases.expiredBy(nowMs))
      add(CommandKind.leaseRevoke, encoded(encodeLeaseRevokeRequest, { ID }));
    return commands;
  }

  /** A client stops retrying in time, unless its clocks have stood still while the other programs went on. */
  #hasOutlivedRecord(key: string | undefined): boolean {
    if (key === undefined) return false;
    const nowMs = this.#log.time.earliestMs();
    if (!this.#keys.has(key)) this.#keys.set(key, nowMs);
    if (this.#keys.size > KEYS_MAX) this.#keys.delete(this.#keys.keys().next().value!);
    return nowMs - this.#keys.get(key)! > RECORD_MS_MIN;
  }

  #dropAbandoned(): void {
    const nowMs = this.#member.options.clock.monotonicMs();
    for (const waiting of this.#waiting) if (waiting.untilMs <= nowMs) this.#remove(waiting);
  }

  #remove(waiting: Waiting): void {
    if (!this.#waiting.delete(waiting)) return;
    this.#waitingBytes -= COMMAND_BYTES + waiting.data.length;
    if (kindOf(waiting.data) === CommandKind.leaseGrant) this.#waitingGrants--;
  }
}

function refusal(reason: string): EtcdError {
  return new EtcdError(GrpcCode.FailedPrecondition, `etcdserver: ${reason}`);
}

function needsDownload({ kind, data }: Entry): boolean {
  if (kind === ENTRY_MEMBERSHIP) return true;
  return kindOf(data) === CommandKind.restore || kindOf(data) === CommandKind.authEnable;
}

/**
 * Checks what each log entry does to the leases that have a deadline, on every member and in every simulation. The
 * rules need only the entry and the states before and after it, so they also hold after snapshots and restores.
 */

import {
  AlarmType,
  decodeKeyValue,
  decodeLeaseCheckpointRequest,
  decodeLeaseRevokeRequest,
  decodePutRequest,
  decodeTxnRequest,
  EtcdError,
  type PutRequest,
} from "../../../src/api/index.ts";
import { latin1Bytes, latin1Text } from "../../../src/base/bytes.ts";
import { ENTRY_COMMAND } from "../../../src/raft/index.ts";
import { LeaseRule } from "../../../src/state/lease/index.ts";
import {
  type Command,
  CommandKind,
  decodeCommand,
  isExpiry,
  isKvWrite,
  type ReplicatedState,
} from "../../../src/state/machine/index.ts";
import { SameState } from "../checkers/same-state.ts";
import type { Violation } from "../checkers/violations.ts";

export interface DeadlineLease {
  readonly deadlineMs: number;
  /** Time by which a renewal extends it. */
  readonly ttlMs: number;
  /** One of `LeaseRule`. */
  readonly rule: number;
  /** Revision in which its last key was overwritten, or 0. */
  readonly detachedAt: number;
  readonly keys: readonly string[];
}

export type DeadlineLeases = ReadonlyMap<bigint, DeadlineLease>;

/** What the application of one command did. */
export interface Transition {
  readonly index: number;
  readonly command: Command;
  /** Null if nobody waits for the reply. */
  readonly reply: object | null;
  /** Whether its idempotency key had a record already. */
  readonly isRepeat: boolean;
  /** The puts with a TTL that it has executed. */
  readonly puts: readonly PutRequest[];
  readonly before: DeadlineLeases;
  readonly after: DeadlineLeases;
  readonly revisionBefore: number;
  readonly revision: number;
}

/** Age from which a full store may remove a lease that has no keys. */
const UNUSED_MS_MIN = 60_000;
const NONE: DeadlineLeases = new Map();

export class DeadlineOracle {
  readonly #report: (violation: Violation | null) => void;
  readonly #states = new SameState("the deadlines of entry");

  constructor(report: (violation: Violation | null) => void) {
    this.#report = report;
  }

  /** Checks every entry that is applied to a state from now on, and passes each command's transition on. */
  watch(name: string, state: ReplicatedState, onApplied = (_: Transition): void => {}): void {
    const { stateMachine, store, idempotency } = state;
    const apply = stateMachine.apply.bind(stateMachine);
    let known = { index: -1, leases: NONE };
    let open = null;
    stateMachine.apply = (entry, sink, ...rest) => {
      const { index, kind, data } = entry;
      if (index <= stateMachine.appliedIndex()) return apply(entry, sink, ...rest);
      if (open?.index !== index) {
        const command = kind === ENTRY_COMMAND && data.length > 0 ? decodeCommand(data) : null;
        const before = known.index === index - 1 ? known.leases : deadlineLeasesOf(state);
        const isRepeat = command?.idempotency != null && !!idempotency.find(command.idempotency);
        open = { index, command, reply: null, isRepeat, before, revisionBefore: store.revision() };
      }
      const transition = open;
      const finish = (): void => {
        known = { index, leases: deadlineLeasesOf(state) };
        this.#compare(name, state, known.leases);
        if (transition.command === null) return;
        transition.puts = ttlPutsOf(transition);
        Object.assign(transition, { after: known.leases, revision: store.revision() });
        const error = checkTransition(transition, state);
        if (error === null) onApplied(transition);
        else this.#report({ rule: "deadline", message: `entry ${index} on ${name}: ${error}` });
      };
      // The client gets its response before `apply` returns.
      const noteReply = (requestId, commandKind, reply, origin) => {
        transition.reply = reply.outline ?? reply;
        finish();
        sink(requestId, commandKind, reply, origin);
      };
      const isDone = apply(entry, noteReply, ...rest);
      if (isDone && transition.reply === null) finish();
      return isDone;
    };
  }

  /** Members that have applied the same log have the same deadlines. */
  #compare(name: string, { stateMachine, store }: ReplicatedState, leases: DeadlineLeases): void {
    const { start, index, hash } = stateMachine.chain.position();
    let text = "";
    for (const [id, { deadlineMs, ttlMs, rule, detachedAt, keys }] of leases) {
      text += `[${id} until ${deadlineMs} for ${ttlMs}, rule ${rule}/${detachedAt}: ${keys}]`;
    }
    const at = `${index} (chain ${start}/${hash}, revision ${store.revision()})`;
    this.#report(this.#states.observe(at, name, text));
  }
}

function deadlineLeasesOf({ lessor }: ReplicatedState): DeadlineLeases {
  if (lessor.deadlineCount() === 0) return NONE;
  const leases = new Map<bigint, DeadlineLease>();
  for (const { id, deadlineMs, ttlMs, ttlSeconds, rule, detachedAt } of lessor.leases()) {
    if (deadlineMs === 0) continue;
    const keys = Array.from(lessor.keysOf(id), (key) => latin1Text(key));
    leases.set(id, { deadlineMs, ttlMs: ttlMs || ttlSeconds * 1000, rule, detachedAt, keys });
  }
  return leases;
}

function ttlPutsOf({ command, reply, isRepeat }: Transition): PutRequest[] {
  if (!isKvWrite(command.kind) || command.startMs === 0) return [];
  if (isRepeat || reply === null || reply instanceof EtcdError) return [];
  if (command.kind === CommandKind.put) return [decodePutRequest(command.request)];
  const { success, failure } = decodeTxnRequest(command.request);
  return (reply.succeeded ? success : failure)
    .flatMap(({ request_put }) => request_put ?? [])
    .filter(({ ttl_ms }) => ttl_ms !== undefined);
}

/** Returns the ID of the lease with a deadline to which a key is attached, or 0n. */
export function leaseOfKey(leases: DeadlineLeases, key: string): bigint {
  for (const [id, { keys }] of leases) if (keys.includes(key)) return id;
  return 0n;
}

function checkTransition(transition: Transition, state: ReplicatedState): string | null {
  const { command, puts, before, after, isRepeat, revisionBefore, revision } = transition;
  if (isRepeat && revision !== revisionBefore) return "a repeated write has created a revision";
  const isDeleted = (key: string): boolean => storedLease(state, key) === null;
  const written = new Set<bigint>();
  for (const put of puts) {
    const id = leaseOfKey(after, latin1Text(put.key));
    const error = checkPut(transition, put, id, state);
    if (error !== null) return `the put of ${latin1Text(put.key)} ${error}`;
    written.add(id);
  }
  const expiry = isExpiry(command.kind) ? decodeLeaseCheckpointRequest(command.request) : null;
  const nowMs = expiry === null || state.alarms.isActive(AlarmType.CORRUPT) ? 0 : expiry.now_ms;
  for (const [id, lease] of before) {
    if (written.has(id)) continue;
    const kept = after.get(id);
    if (kept === undefined) {
      const error = checkEnd(command, id, lease, nowMs, state);
      if (error !== null) return `lease ${id} ${error}`;
      continue;
    }
    if (lease.deadlineMs <= nowMs) return `lease ${id} outlives its deadline`;
    if (lease.rule >= LeaseRule.ofPut && lease.keys.length > 0 && kept.keys.length === 0) {
      const mayRemain = lease.rule === LeaseRule.ofPut && !lease.keys.every(isDeleted);
      if (!mayRemain || kept.detachedAt !== revision) return `lease ${id} outlives its last key`;
    }
    const renewals = (expiry?.checkpoints ?? []).filter(({ ID }) => ID === id);
    const deadlineMs = Math.max(lease.deadlineMs, ...renewals.map((r) => r.start_ms + lease.ttlMs));
    if (kept.deadlineMs !== deadlineMs || kept.ttlMs !== lease.ttlMs) {
      return `lease ${id} is ${JSON.stringify(kept)}, but its deadline should be ${deadlineMs}`;
    }
  }
  for (const [id, { rule }] of after) {
    if (before.has(id)) continue;
    if (isKvWrite(command.kind) && !written.has(id)) return `nobody has granted lease ${id}`;
    const recordedRule = written.has(id) ? LeaseRule.ofPut : LeaseRule.ofGrant;
    if (rule !== (command.recordsDeadlines ? recordedRule : LeaseRule.plain)) {
      return `the new lease ${id} has rule ${rule}`;
    }
  }
  return null;
}

function checkPut(
  { command, puts, before, after, revisionBefore, revision }: Transition,
  { key, ttl_ms, is_refresh }: PutRequest,
  id: bigint,
  state: ReplicatedState,
): string | null {
  const lease = after.get(id);
  if (lease === undefined) return "leaves it without a deadline";
  if (lease.deadlineMs !== command.startMs + ttl_ms! || lease.ttlMs !== ttl_ms) {
    return `at ${command.startMs} for ${ttl_ms} ms gives ${JSON.stringify(lease)}`;
  }
  if (lease.keys.length !== 1) return `shares its lease with ${lease.keys}`;
  if (storedLease(state, latin1Text(key)) !== id) return `does not store its lease ${id}`;
  const previous = leaseOfKey(before, latin1Text(key));
  const hadOwnLease = before.get(previous)?.keys.length === 1;
  if (hadOwnLease && id !== previous) return `replaces its own lease ${previous} with ${id}`;
  if (id !== previous && before.has(id)) return `takes over lease ${id}`;
  const isUnchanged = is_refresh === true && hadOwnLease;
  if (puts.length === 1 && isUnchanged !== (revision === revisionBefore)) {
    return isUnchanged ? "is a refresh, but creates a revision" : "creates no revision";
  }
  return null;
}

/** A lease ends at its deadline, by a revocation, or when no key needs it. No key may outlive it. */
function checkEnd(
  command: Command,
  id: bigint,
  { deadlineMs, ttlMs, rule, detachedAt, keys }: DeadlineLease,
  nowMs: number,
  state: ReplicatedState,
): string | null {
  const isRevoked =
    command.kind === CommandKind.leaseRevoke && decodeLeaseRevokeRequest(command.request).ID === id;
  if (deadlineMs <= nowMs || isRevoked) {
    const left = keys.find((key) => storedLease(state, key) !== null);
    return left === undefined ? null : `has ended without deleting ${left}`;
  }
  const isCompacted = detachedAt > 0 && detachedAt <= state.store.compactRevision();
  const isOld = command.startMs - (deadlineMs - ttlMs) >= UNUSED_MS_MIN;
  const isUnused = keys.length === 0 && (isCompacted || isOld);
  if (isUnused && command.kind === CommandKind.deadlineWrite) return null;
  if (keys.length === 0 || !isKvWrite(command.kind))
    return `has ended before its deadline ${deadlineMs}`;
  if (rule === LeaseRule.ofPut && keys.every((key) => storedLease(state, key) !== null)) {
    return "has ended although the overwrite of its key can be undone";
  }
  const left = keys.find((key) => storedLease(state, key) === id);
  return left === undefined ? null : `has ended although ${left} needs it`;
}

/** Returns the lease in the record of a key, or null if the key does not exist. */
function storedLease({ store }: ReplicatedState, key: string): bigint | null {
  const record = store.getRecord(latin1Bytes(key));
  return record === undefined ? null : decodeKeyValue(record).lease;
}

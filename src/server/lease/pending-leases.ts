/**
 * Knows the lease commands in the leader's log that are not applied yet. With them the leader can
 * answer a renewal correctly however far applying is behind, for example during an entry that takes
 * seconds. The log is only read for renewals and expiry scans, and each entry is read once.
 */
import {
  decodeLeaseCheckpointRequest,
  decodeLeaseGrantRequest,
  decodeLeaseRevokeRequest,
} from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import { ENTRY_COMMAND, type Entry } from "../../raft/index.ts";
import { CommandKind, decodeCommand } from "../../state/machine/index.ts";
import type { NodeView } from "../replication/node-view.ts";

const PAGE_BYTES = 16 * 1024;

/** What the unapplied entries may do to one lease. */
export interface PendingChanges {
  /**
   * True for a revocation that is committed, or that a leader proposed because the lease expired. A
   * client's uncommitted one is concurrent with the renewal, and the client may lack the permission.
   */
  readonly isRevoked: boolean;
  /** Shortest time to live in the grants, any of which may fail. Null if none is committed. */
  readonly grantSeconds: number | null;
  /** Shortest remaining time in a checkpoint, or Infinity. */
  readonly checkpointSeconds: number;
  /** Whether a grant has a deadline. */
  readonly hasDeadline: boolean;
}

/** Commands for one lease. A single index is that of the latest one, or 0 if there is none. */
interface Commands {
  lastIndex: number;
  readonly revokeIndexes: number[];
  expiryIndex: number;
  readonly grantIndexes: number[];
  grantSeconds: number;
  hasDeadline: boolean;
  checkpointIndex: number;
  checkpointSeconds: number;
}

const NO_CHANGES: PendingChanges = {
  isRevoked: false,
  grantSeconds: null,
  checkpointSeconds: Infinity,
  hasDeadline: false,
};

export class PendingLeases {
  readonly #node: NodeView;
  readonly #appliedIndex: () => number;
  readonly #grantLimit: () => number;
  /** The lease with the oldest last command comes first. */
  readonly #commands = new Map<bigint, Commands>();
  /** A leader's log only grows, so what was read is valid until the term ends. */
  #term = 0;
  #readIndex = 0;

  /** `grantLimit` returns the last index that may be acknowledged, which can be below the commit index. */
  constructor(
    node: NodeView,
    appliedIndex: () => number,
    grantLimit: () => number = () => Infinity,
  ) {
    this.#grantLimit = grantLimit;
    this.#node = node;
    this.#appliedIndex = appliedIndex;
  }

  /** Reads one page of new entries. Returns whether the whole log is read. Only for a leader. */
  catchUp(): boolean {
    const node = this.#node;
    const appliedIndex = this.#appliedIndex();
    if (node.term() !== this.#term || appliedIndex >= this.#readIndex) {
      if (this.#commands.size > 0) this.#commands.clear();
      this.#term = node.term();
      this.#readIndex = appliedIndex;
    }
    if (this.#readIndex >= node.lastIndex()) return true;
    for (const [id, { lastIndex }] of this.#commands) {
      if (lastIndex > appliedIndex) break;
      this.#commands.delete(id);
    }
    for (const entry of node.entriesFrom(this.#readIndex + 1, PAGE_BYTES)) this.#read(entry);
    return this.#readIndex >= node.lastIndex();
  }

  /** Reads the log to its end, unless this member stops leading. */
  *catchUpSteps(): Steps<void> {
    while (this.#node.isLeader() && !this.catchUp()) if (budget.isSpent()) yield;
  }

  /** Valid in the turn in which `catchUp` returned true. */
  changesOf(id: bigint): PendingChanges {
    const commands = this.#commands.size === 0 ? undefined : this.#commands.get(id);
    if (commands === undefined) return NO_CHANGES;
    const appliedIndex = this.#appliedIndex();
    const commit = this.#node.commit();
    const { revokeIndexes, expiryIndex, grantIndexes, checkpointIndex } = commands;
    const isGranted = this.#firstUnapplied(grantIndexes) <= Math.min(commit, this.#grantLimit());
    return {
      isRevoked: expiryIndex > appliedIndex || this.#firstUnapplied(revokeIndexes) <= commit,
      grantSeconds: isGranted ? commands.grantSeconds : null,
      checkpointSeconds: checkpointIndex > appliedIndex ? commands.checkpointSeconds : Infinity,
      hasDeadline: commands.hasDeadline,
    };
  }

  /** Returns the index of the latest revocation of a lease, or 0. Valid like `changesOf`. */
  lastRevocationOf(id: bigint): number {
    return this.#commands.get(id)?.revokeIndexes.at(-1) ?? 0;
  }

  /** Removes the applied indexes, and returns the first of the others or Infinity. */
  #firstUnapplied(indexes: number[]): number {
    const appliedIndex = this.#appliedIndex();
    while (indexes.length > 0 && indexes[0]! <= appliedIndex) indexes.shift();
    return indexes[0] ?? Infinity;
  }

  #read({ index, kind, data }: Entry): void {
    this.#readIndex = index;
    budget.spend(0.25);
    const command = kind === ENTRY_COMMAND && data.length > 0 ? decodeCommand(data) : null;
    if (command?.kind === CommandKind.leaseRevoke) {
      const commands = this.#commandsOf(decodeLeaseRevokeRequest(command.request).ID, index);
      this.#firstUnapplied(commands.revokeIndexes);
      commands.revokeIndexes.push(index);
      if (command.requestId === 0 || command.isFromEtcd) commands.expiryIndex = index;
    } else if (
      command?.kind === CommandKind.leaseGrant ||
      command?.kind === CommandKind.deadlineGrant
    ) {
      const { ID, TTL } = decodeLeaseGrantRequest(command.request);
      const commands = this.#commandsOf(ID, index);
      const isFirst = this.#firstUnapplied(commands.grantIndexes) === Infinity;
      commands.grantIndexes.push(index);
      commands.hasDeadline ||= command.kind === CommandKind.deadlineGrant;
      commands.grantSeconds = isFirst ? TTL : Math.min(commands.grantSeconds, TTL);
    } else if (command?.kind === CommandKind.leaseCheckpoint) {
      for (const { ID, remaining_TTL } of decodeLeaseCheckpointRequest(command.request)
        .checkpoints) {
        if (remaining_TTL > 0) this.#noteCheckpoint(this.#commandsOf(ID, index), remaining_TTL);
      }
    }
  }

  #noteCheckpoint(commands: Commands, seconds: number): void {
    const isFirst = commands.checkpointIndex <= this.#appliedIndex();
    commands.checkpointSeconds = isFirst ? seconds : Math.min(commands.checkpointSeconds, seconds);
    commands.checkpointIndex = commands.lastIndex;
  }

  #commandsOf(id: bigint, index: number): Commands {
    budget.spend(1);
    const commands: Commands = this.#commands.get(id) ?? {
      lastIndex: 0,
      revokeIndexes: [],
      expiryIndex: 0,
      grantIndexes: [],
      grantSeconds: 0,
      hasDeadline: false,
      checkpointIndex: 0,
      checkpointSeconds: 0,
    };
    commands.lastIndex = index;
    this.#commands.delete(id);
    this.#commands.set(id, commands);
    return commands;
  }
}

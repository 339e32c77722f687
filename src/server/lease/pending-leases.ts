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
import { CommandKind, decodeCommand } from "../../state-machine/index.ts";
import type { NodeView } from "../replication/node-view.ts";

const PAGE_BYTES = 16 * 1024;

/** What the unapplied entries may do to one lease. */
export interface PendingChanges {
  readonly isRevoked: boolean;
  /** Requested time to live of a committed grant, or null if there is none. */
  readonly grantSeconds: number | null;
  /** Least remaining time in a checkpoint, or Infinity. */
  readonly checkpointSeconds: number;
}

/** Indexes of the latest commands for one lease, which are 0 if there are none. */
interface Commands {
  lastIndex: number;
  revokeIndex: number;
  grantIndex: number;
  grantSeconds: number;
  checkpointIndex: number;
  checkpointSeconds: number;
}

const NO_CHANGES: PendingChanges = {
  isRevoked: false,
  grantSeconds: null,
  checkpointSeconds: Infinity,
};

export class PendingLeases {
  readonly #node: NodeView;
  readonly #appliedIndex: () => number;
  /** The lease with the oldest last command comes first. */
  readonly #commands = new Map<bigint, Commands>();
  /** A leader's log only grows, so what was read is valid until the term ends. */
  #term = 0;
  #readIndex = 0;

  constructor(node: NodeView, appliedIndex: () => number) {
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
    const { revokeIndex, grantIndex, checkpointIndex } = commands;
    const isGranted = grantIndex > appliedIndex && grantIndex <= this.#node.commit();
    return {
      isRevoked: revokeIndex > appliedIndex,
      grantSeconds: isGranted ? commands.grantSeconds : null,
      checkpointSeconds: checkpointIndex > appliedIndex ? commands.checkpointSeconds : Infinity,
    };
  }

  /** Returns the index of the latest revocation of a lease, or 0. Valid like `changesOf`. */
  lastRevocationOf(id: bigint): number {
    return this.#commands.get(id)?.revokeIndex ?? 0;
  }

  #read({ index, kind, data }: Entry): void {
    this.#readIndex = index;
    budget.spend(0.25);
    const command = kind === ENTRY_COMMAND && data.length > 0 ? decodeCommand(data) : null;
    if (command?.kind === CommandKind.leaseRevoke) {
      this.#commandsOf(decodeLeaseRevokeRequest(command.request).ID, index).revokeIndex = index;
    } else if (command?.kind === CommandKind.leaseGrant) {
      const { ID, TTL } = decodeLeaseGrantRequest(command.request);
      const commands = this.#commandsOf(ID, index);
      // A second grant of the same id fails.
      if (commands.grantIndex > this.#appliedIndex()) return;
      commands.grantIndex = index;
      commands.grantSeconds = TTL;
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
      revokeIndex: 0,
      grantIndex: 0,
      grantSeconds: 0,
      checkpointIndex: 0,
      checkpointSeconds: 0,
    };
    commands.lastIndex = index;
    this.#commands.delete(id);
    this.#commands.set(id, commands);
    return commands;
  }
}

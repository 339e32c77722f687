/**
 * Replaces the commands at the end of a log by ones that have the same effect under etcd. Such an entry can be neither
 * dropped, because another member may have applied it, nor applied, because a later leader may discard it. It must also
 * remain one entry, so that the logs of all members still match.
 *
 * The effect is found by applying the entry. It depends only on the log, so every member finds the same.
 */
import {
  decodeLeaseGrantRequest,
  encoded,
  encodeLeaseGrantRequest,
  encodeLeaseRevokeRequest,
  encodeTxnRequest,
  type RequestOpInit,
} from "../api/index.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import { commandRow } from "../base/command-table.ts";
import { ENTRY_COMMAND } from "../base/entry-kind.ts";
import type { Entry } from "../raft/index.ts";
import { MEMBER_ITSELF } from "../state/auth/index.ts";
import {
  type Command,
  CommandKind,
  decodeCommand,
  encodeCommand,
  isKvWrite,
  type ReplicatedState,
} from "../state/machine/index.ts";
import { UnappliedLog } from "./etcd-problem.ts";

/** Maximum size of a generated request. Some versions of etcd reject log records above 10 MB. */
const REQUEST_BYTES_MAX = 8 << 20;

/** Returns whether the conversion of an entry depends on the state. etcd's own entries go back unchanged. */
export function dependsOnState(entry: Entry): boolean {
  const command = commandOf(entry);
  if (command === null || command.isFromEtcd) return false;
  return commandRow(command.kind)?.exportAs !== "omitted";
}

export class EquivalentCommands {
  /** Leases that end with these entries under cairn, but only lose their keys under etcd. */
  readonly remainingLeases = new Set<bigint>();
  readonly #state: ReplicatedState;
  /** Leases that the current entry has ended. */
  #ended: bigint[] = [];

  /** The caller must discard the changes to `state` instead of committing them. */
  constructor(state: ReplicatedState) {
    this.#state = state;
    state.lessor.onRevoke = (id) => void this.#ended.push(id);
  }

  /** Applies the next entry, and returns its replacement. Throws UnappliedLog if there is none. */
  replace(entry: Entry): Entry {
    const { stateMachine, store } = this.#state;
    if (stateMachine.restoreAt(entry) !== null) throw noEquivalent(entry, "is a restore");
    const revision = store.revision();
    this.#ended = [];
    stateMachine.applyNow(entry);
    if (!dependsOnState(entry)) return entry;
    const data = stateMachine.wasRejected
      ? EMPTY_BYTES
      : this.#equivalent(entry, commandOf(entry)!, store.revision() - revision);
    for (const id of this.#ended) this.remainingLeases.add(id);
    return { ...entry, data };
  }

  #equivalent(entry: Entry, { kind, request, startMs }: Command, revisions: number): Uint8Array {
    // etcd would need one entry for the lease and another for the key.
    if (isKvWrite(kind) && startMs > 0) throw noEquivalent(entry, "is a write with a TTL");
    // This includes the repeat of a write with an idempotency key, which etcd would apply again.
    if (isKvWrite(kind) && revisions === 0) return EMPTY_BYTES;
    const { exportAs, name } = commandRow(kind)!;
    switch (exportAs) {
      case "request":
        return commandOfRoot(kind, request);
      case "grant":
        return this.#grant(entry, decodeLeaseGrantRequest(request).ID);
      case "revocation":
        return this.#revocation(entry, revisions);
      case "omitted":
        return EMPTY_BYTES;
      case "unsupported":
        throw noEquivalent(entry, `is the command ${name}`);
    }
  }

  #grant(entry: Entry, ID: bigint): Uint8Array {
    if (this.remainingLeases.has(ID)) throw noEquivalent(entry, "reuses the ID of a lease");
    const TTL = this.#state.lessor.get(ID)!.ttlSeconds;
    return commandOfRoot(CommandKind.leaseGrant, encoded(encodeLeaseGrantRequest, { ID, TTL }));
  }

  /** etcd revokes only one lease with an entry, so the keys of several leases are deleted by a transaction. */
  #revocation(entry: Entry, revisions: number): Uint8Array {
    const { store } = this.#state;
    if (this.#ended.length === 1) {
      const request = encoded(encodeLeaseRevokeRequest, { ID: this.#ended.pop()! });
      return commandOfRoot(CommandKind.leaseRevoke, request);
    }
    if (revisions === 0) return EMPTY_BYTES;
    const success: RequestOpInit[] = [];
    store.readChanges(store.revision(), 0, ({ key }) => {
      success.push({ request_delete_range: { key: key.slice() } });
      return true;
    });
    const request = encoded(encodeTxnRequest, { success });
    if (revisions > 1 || request.length > REQUEST_BYTES_MAX) {
      throw noEquivalent(entry, "expires too many keys for one revision");
    }
    return commandOfRoot(CommandKind.txn, request);
  }
}

function commandOf({ kind, data }: Entry): Command | null {
  return kind === ENTRY_COMMAND && data.length > 0 ? decodeCommand(data) : null;
}

/** cairn has accepted the command, so etcd must not reject it under its own rules for permissions. */
function commandOfRoot(kind: number, request: Uint8Array): Uint8Array {
  return encodeCommand(kind, 0, 0, MEMBER_ITSELF.userName, MEMBER_ITSELF.authRevision, request);
}

function noEquivalent({ index }: Entry, description: string): UnappliedLog {
  return new UnappliedLog(
    `the member stopped before it applied entry ${index}, which ${description} ` +
      "and has no equivalent in etcd",
  );
}

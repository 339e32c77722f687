/**
 * Completes a recorded history for the checkers, which know neither deadlines nor automatic compactions. What the
 * oracles have accepted is added as the ordinary request that has the same effect.
 */
import { decodeCompactionRequest, EtcdError } from "../../../src/api/index.ts";
import { latin1Text } from "../../../src/base/bytes.ts";
import { MEMBER_ITSELF } from "../../../src/state/auth/index.ts";
import { CommandKind, isExpiry } from "../../../src/state/machine/index.ts";
import type { KvEntry } from "../checkers/kv-model.ts";
import type { KvRequest } from "../checkers/kv-operations.ts";
import type { RevisionHistory } from "../checkers/revision-history.ts";
import type { Transition } from "./deadline-oracle.ts";
import type { Recorder } from "./recorder.ts";

export class ImpliedRequests {
  readonly #recorder: Recorder;
  /** Revisions that no recorded request explains, with the keys that they must change. */
  readonly #changes: { revision: number; keys: readonly string[]; atMs: number | null }[] = [];

  constructor(recorder: Recorder) {
    this.#recorder = recorder;
  }

  /** `atMs` is the time of the first application, or null if only the archive has the entry. */
  applied(transition: Transition, atMs: number | null): void {
    const { command, reply, puts, before, after, revisionBefore, revision } = transition;
    const isOwn = command.authRevision === MEMBER_ITSELF.authRevision;
    if (command.kind === CommandKind.compaction && isOwn && !(reply instanceof EtcdError)) {
      const input = {
        kind: "compact",
        revision: decodeCompactionRequest(command.request).revision,
      };
      const isKnown = atMs !== null && reply !== null;
      const output = { kind: "compact", revision };
      const outcome = isKnown ? { kind: "ok", output, returnTime: atMs } : { kind: "unknown" };
      this.#recorder.record(this.#recorder.newClient(), input, atMs ?? 0, outcome);
    }
    if (revision === revisionBefore) return;
    const isEnd = isExpiry(command.kind) || (command.kind === CommandKind.leaseRevoke && isOwn);
    const keys = isEnd
      ? [...before].flatMap(([id, lease]) => (after.has(id) ? [] : lease.keys))
      : puts.filter(({ is_refresh }) => is_refresh).map(({ key }) => latin1Text(key));
    if (keys.length > 0) this.#changes.push({ revision, keys, atMs });
  }

  /** Returns the recorded entries with the leases that puts with a TTL got, followed by expiries and refreshes. */
  entries(history: RevisionHistory): KvEntry[] {
    const leases = new Map<string, bigint>();
    for (let revision = history.lastRevision; revision > history.baseRevision; revision--) {
      for (const { keyValue } of history.eventsAt(revision)) {
        leases.set(keyValue.value, keyValue.lease);
      }
    }
    const withLeases = (request: KvRequest): KvRequest => {
      if (request.kind === "txn") return { ...request, success: request.success.map(withLeases) };
      if (request.kind !== "put" || request.ttlMs === undefined) return request;
      return { ...request, lease: leases.get(request.value) ?? request.lease };
    };
    return [
      ...this.#recorder.entries.map((entry) => ({ ...entry, input: withLeases(entry.input) })),
      ...this.#changes.map((change) => this.#entryOf(change, history)),
    ];
  }

  /** A refresh keeps the value of its key. An expiry may delete its keys in any order. */
  #entryOf({ revision, keys, atMs }, history: RevisionHistory): KvEntry {
    const events = history.eventsAt(revision);
    const place = (key: string) => events.findIndex(({ keyValue }) => keyValue.key === key);
    const success = keys
      .toSorted((one, other) => place(one) - place(other))
      .map((key) => {
        const event = events[place(key)];
        if (event?.kind !== "put") return { kind: "delete-range", key, rangeEnd: "" };
        const value = history.keyAt(key, revision - 1)?.value;
        return { kind: "put", key, value, lease: event.keyValue.lease, ttlMs: 1 };
      });
    const responses = success.map(({ kind }) => ({ kind, revision, deleted: 1 }));
    const output = { kind: "txn", revision, succeeded: true, responses };
    return {
      client: this.#recorder.newClient(),
      input: { kind: "txn", compares: [], success, failure: [] },
      callTime: atMs ?? 0,
      outcome: { kind: "ok", output, returnTime: atMs ?? Number.POSITIVE_INFINITY },
    };
  }
}

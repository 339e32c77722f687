/**
 * Checks deadlines against the time of the clients: a key lives for its whole TTL from the moment at which its write
 * or renewal was sent, and no request that is sent well after the deadline sees it.
 */

import {
  decodeLeaseRevokeRequest,
  type EtcdError,
  errKeyNotFound,
} from "../../../src/api/index.ts";
import { latin1Text } from "../../../src/base/bytes.ts";
import { MEMBER_ITSELF } from "../../../src/state/auth/index.ts";
import { CommandKind, isExpiry } from "../../../src/state/machine/index.ts";
import { WORLD_START_MS } from "../archive/stage.ts";
import { type KvRequest, type KvResponse, putsIn, saysChanged } from "../checkers/kv-operations.ts";
import { withBigints } from "../checkers/revision-checks.ts";
import { ELECTION_TIMEOUT_MS_MAX } from "../members/random-settings.ts";
import type { SimWorld } from "../world/sim-world.ts";
import { type DeadlineLeases, leaseOfKey, type Transition } from "./deadline-oracle.ts";
import type { Recorder } from "./recorder.ts";

/** Time after a deadline for which the manual allows a read to see the key. */
const READ_LAG_MS = 1000;
const ROUNDING_MS = 5;
/** Largest error of a sample of another clock that has aged on a drifting clock. */
const DRIFT_ERROR_MS = 2000;

/** The time that was promised for a lease, in the world's time. */
interface Term {
  /** Time at which a write or a grant last set the deadline. */
  readonly setMs: number;
  aliveUntilMs: number;
}

interface Asked {
  readonly calledMs: number;
  readonly ttlMs: number;
  applied?: { readonly lease: bigint; readonly revision: number; readonly isUnchanged: boolean };
}

export class TtlPromises {
  /** Number of wall clocks that have been set. One cannot expire a key early, unless its member is the only voter. */
  readonly wrongClocks = new Set<string>();
  mayHaveSoleVoter = true;
  clockDrift = 0;
  /** Largest error of a member's estimate of the time, which is bounded by the election timeout. */
  clockErrorMs = ELECTION_TIMEOUT_MS_MAX;
  readonly #world: SimWorld;
  readonly #recorder: Recorder;
  /** Writes and grants by the lease ID in their request. */
  readonly #asked = new Map<bigint, Asked>();
  readonly #terms = new Map<bigint, Term>();
  #leases: DeadlineLeases = new Map();
  /** Leases whose keys an expiry has deleted, with the revision that did so. */
  readonly #expired: { id: bigint; setMs: number; deadlineMs: number; revision: number }[] = [];

  constructor(world: SimWorld, recorder: Recorder) {
    this.#world = world;
    this.#recorder = recorder;
  }

  /** Returns whether a lease has or had a deadline. */
  knows(id: bigint): boolean {
    return this.#terms.has(id);
  }

  /** Called when a client sends a request. `ttlSeconds` is that of a grant. */
  asked(request: KvRequest, ttlSeconds: number): void {
    const calledMs = this.#world.nowMs;
    if (request.kind === "lease-grant") {
      this.#asked.set(request.lease, { calledMs, ttlMs: ttlSeconds * 1000 });
    }
    for (const { lease, ttlMs } of putsIn(request)) {
      if (ttlMs !== undefined) this.#asked.set(lease, { calledMs, ttlMs });
    }
  }

  /** Called when any member applies a command for the first time. */
  applied(transition: Transition): void {
    const { command, puts, before, after, revisionBefore, revision } = transition;
    this.#leases = after;
    for (const put of puts) {
      const asked = this.#asked.get(put.lease);
      const lease = leaseOfKey(after, latin1Text(put.key));
      if (asked?.applied !== undefined)
        this.#report("applied-twice", `lease ${lease} is set twice`);
      if (asked !== undefined) {
        asked.applied = { lease, revision, isUnchanged: revision === revisionBefore };
      }
      this.#begin(lease, asked);
    }
    for (const id of puts.length === 0 ? after.keys() : []) {
      if (!before.has(id)) this.#begin(id, this.#asked.get(id));
    }
    const isRevocation = command.kind === CommandKind.leaseRevoke;
    if (
      isRevocation ? command.authRevision !== MEMBER_ITSELF.authRevision : !isExpiry(command.kind)
    )
      return;
    const revoked = isRevocation ? decodeLeaseRevokeRequest(command.request).ID : null;
    for (const [id, { deadlineMs, keys }] of before) {
      const term = this.#terms.get(id);
      if (after.has(id) || term === undefined || (keys.length === 0 && id !== revoked)) continue;
      this.#checkAlive(id, term.aliveUntilMs, "expires");
      if (keys.length > 0) this.#expired.push({ id, setMs: term.setMs, deadlineMs, revision });
    }
  }

  /** Called when a client gets the response to a renewal. */
  renewed(id: bigint, calledMs: number): void {
    const [term, lease] = [this.#terms.get(id)!, this.#leases.get(id)];
    // A put may have replaced the TTL since.
    if (lease === undefined || term.setMs >= calledMs) return;
    term.aliveUntilMs = Math.max(term.aliveUntilMs, this.#aliveUntil(calledMs, lease.ttlMs));
    this.#checkDeadline(id, term.aliveUntilMs);
  }

  /** Called when a client gets the response to any request but a refresh. */
  answered(request: KvRequest, output: KvResponse, calledMs: number): void {
    if (output.kind === "error" || this.wrongClocks.size > 0) return;
    if (!["put", "delete-range", "txn", "range"].includes(request.kind)) return;
    if (request.kind === "range" && request.serializable) return;
    const seen = output.revision - Number(saysChanged(output));
    const overdueMs = WORLD_START_MS + calledMs - READ_LAG_MS - this.#errorMs();
    const live = [...this.#leases]
      .filter(([id, { keys }]) => keys.length > 0 && this.#terms.has(id))
      .map(([id, { deadlineMs }]) => ({ id, deadlineMs, setMs: this.#terms.get(id)!.setMs }));
    const late = [...live, ...this.#expired.filter(({ revision }) => revision > seen)].find(
      ({ setMs, deadlineMs }) => setMs < calledMs && deadlineMs < overdueMs,
    );
    if (late === undefined) return;
    const lateMs = Math.round(WORLD_START_MS + calledMs - late.deadlineMs);
    const message = `a ${request.kind} sees the keys of lease ${late.id} ${lateMs} ms after its deadline`;
    this.#report("ttl-late", message);
  }

  /** Checks the response to a single put with a TTL against what the log entry did. */
  answeredPut(suggested: bigint, response, error: EtcdError | null): void {
    const { applied } = this.#asked.get(suggested)!;
    if (error === errKeyNotFound && applied !== undefined) {
      this.#report("ttl-response", `a refresh of lease ${applied.lease} does not find its key`);
    }
    if (response === null) return;
    const { lease, is_unchanged = false, header } = response;
    const told = { lease, revision: header.revision, isUnchanged: is_unchanged };
    if (Bun.deepEquals(told, applied)) return;
    const [got, right] = [told, applied].map((each) => JSON.stringify(each, withBigints));
    this.#report("ttl-response", `a put gets ${got} instead of ${right}`);
  }

  #begin(id: bigint, asked: Asked | undefined): void {
    const { nowMs } = this.#world;
    const aliveUntilMs = asked ? this.#aliveUntil(asked.calledMs, asked.ttlMs) : 0;
    this.#terms.set(id, { setMs: nowMs, aliveUntilMs });
    this.#checkDeadline(id, aliveUntilMs);
    const { deadlineMs, ttlMs } = this.#leases.get(id)!;
    const excessMs = deadlineMs - ttlMs - (WORLD_START_MS + nowMs);
    if (this.wrongClocks.size > 0 || excessMs <= this.#errorMs()) return;
    this.#report("ttl-late", `lease ${id} gets ${Math.round(excessMs)} ms more than its TTL`);
  }

  #aliveUntil(calledMs: number, ttlMs: number): number {
    const errorMs = ROUNDING_MS + (this.clockDrift > 0 ? 2 * DRIFT_ERROR_MS : 0);
    return calledMs + ttlMs / (1 + this.clockDrift) - errorMs;
  }

  #errorMs(): number {
    return ROUNDING_MS + this.clockErrorMs + (this.clockDrift > 0 ? DRIFT_ERROR_MS : 0);
  }

  #checkDeadline(id: bigint, aliveUntilMs: number): void {
    const endMs = this.#leases.get(id)!.deadlineMs - WORLD_START_MS;
    this.#checkAlive(id, aliveUntilMs, "has a deadline", endMs);
  }

  #checkAlive(id: bigint, aliveUntilMs: number, what: string, endMs = this.#world.nowMs): void {
    if (this.wrongClocks.size > (this.mayHaveSoleVoter ? 0 : 1) || endMs >= aliveUntilMs) return;
    const earlyMs = Math.round(aliveUntilMs - endMs);
    this.#report("ttl-early", `lease ${id} ${what} ${earlyMs} ms before the end of its TTL`);
  }

  #report(rule: string, message: string): void {
    this.#recorder.report({ rule, message });
  }
}

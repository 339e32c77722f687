/**
 * Enforces quotas for the keys under certain prefixes. A write is checked by the member that
 * receives it, before it is proposed, like the quota of the whole store. Once it is in the log, all
 * members apply it, whatever their version, including those of etcd.
 *
 * A write is counted from its proposal on, so simultaneous writes through one member cannot exceed
 * a limit together. Simultaneous writes through several members can, because members do not know of
 * each other's unfinished writes. So can a write that puts a key while another one deletes it to
 * make room. The limit of puts per second applies to each member separately.
 */
import {
  EtcdError,
  GrpcCode,
  type PutRequest,
  type TxnRequest,
  tooManyRequests,
} from "../../api/index.ts";
import { budget, type Steps } from "../../base/budget.ts";
import { latin1Text, utf8Text } from "../../base/bytes.ts";
import { printedCommand, UNKNOWN_ENDPOINTS } from "../../base/printed-command.ts";
import { shellWord } from "../../base/shell-word.ts";
import type { Background, Clock } from "../../io/index.ts";
import type { PrefixTotal, Store } from "../../mvcc/index.ts";
import type { PrefixQuota, PrefixQuotas } from "../../state/cluster/index.ts";
import type { KeyInterval } from "../../state/machine/index.ts";
import type { Waiter } from "../requests/proposal-queue.ts";
import { TakenRoom } from "./taken-room.ts";
import { TokenBucket } from "./token-bucket.ts";
import { type Demands, demandsOfPut, demandsOfTxn, type Room } from "./write-demands.ts";

export interface PrefixQuotaParts {
  readonly quotas: PrefixQuotas;
  readonly store: Store;
  readonly background: Background;
  readonly clock: Clock;
}

const NONE: readonly KeyInterval[] = [];

/** A quota and its current use. */
export interface PrefixUse extends PrefixQuota {
  readonly usedBytes: number;
  /** Requests that this member has refused since its start. */
  readonly refused: number;
}

class GuardedPrefix {
  readonly total: PrefixTotal;
  readonly puts: TokenBucket;
  quota: PrefixQuota;
  /** Bytes that unfinished writes may add. */
  reservedBytes = 0;
  refused = 0;

  constructor(quota: PrefixQuota, total: PrefixTotal, puts: TokenBucket) {
    this.quota = quota;
    this.total = total;
    this.puts = puts;
  }
}

/** Resources that a write holds until its outcome is known. */
interface Reservation {
  readonly bytes: readonly (readonly [GuardedPrefix, number])[];
  readonly makers: readonly KeyInterval[];
}

/** Releases a write's reservation once its outcome is known, and then passes the outcome on. */
class ReservedWrite implements Waiter {
  readonly #waiter: Waiter;
  readonly #taken: TakenRoom;
  readonly #reserved: Reservation;

  constructor(waiter: Waiter, taken: TakenRoom, reserved: Reservation) {
    this.#waiter = waiter;
    this.#taken = taken;
    this.#reserved = reserved;
    for (const [guarded, bytes] of reserved.bytes) guarded.reservedBytes += bytes;
    taken.take(reserved.makers);
  }

  succeed(reply: never): void {
    this.#release();
    this.#waiter.succeed(reply);
  }

  fail(error: EtcdError): void {
    this.#release();
    this.#waiter.fail(error);
  }

  keepRequest(request: object): void {
    this.#waiter.keepRequest?.(request);
  }

  #release(): void {
    for (const [guarded, bytes] of this.#reserved.bytes) guarded.reservedBytes -= bytes;
    this.#taken.giveBack(this.#reserved.makers);
  }
}

export interface TxnDemands {
  readonly demands: Demands;
  readonly makers: readonly KeyInterval[];
  /** Generation of the quotas for which the demands were calculated. */
  readonly generation: number;
}

const errOutdatedDemands = tooManyRequests(
  "the quotas of prefixes or their keys changed while a large transaction was being measured",
  "retry, or send smaller transactions",
);

export class PrefixQuotaGuard {
  readonly #parts: PrefixQuotaParts;
  readonly #prefixes = new Map<PrefixTotal, GuardedPrefix>();
  #generation = -1;
  #isCounting = false;
  readonly #waiting: (() => void)[] = [];
  readonly #taken = new TakenRoom();

  constructor(parts: PrefixQuotaParts) {
    this.#parts = parts;
  }

  /** Returns whether there are any quotas. Writes skip all other checks if there are none. */
  isOn(): boolean {
    return this.#prefixes.size > 0;
  }

  /**
   * Follows changes of the quotas. Called before the first write is admitted, and after entries
   * were applied.
   */
  onApplied(): void {
    const { quotas, store } = this.#parts;
    if (quotas.generation !== this.#generation) {
      const isFirst = this.#generation < 0;
      this.#generation = quotas.generation;
      this.#follow();
      // At a start all keys are counted at once, because writes must not be admitted by an
      // incomplete total.
      if (isFirst) while (!store.countStep()) budget.renew();
    }
    if (!store.totals().isCounted) this.#count();
  }

  /**
   * Calls `done` with the use of each prefix, in the order of the prefixes, once all keys are
   * counted and no entry is half applied.
   */
  read(done: (uses: readonly PrefixUse[]) => void): void {
    this.onApplied();
    const { store } = this.#parts;
    const answer = (): void => store.whenSettled(() => done(this.uses()));
    if (store.totals().isCounted) answer();
    else this.#waiting.push(answer);
  }

  uses(): PrefixUse[] {
    return [...this.#prefixes.values()].map(({ quota, total, refused }) => {
      return { ...quota, usedBytes: total.bytes, refused };
    });
  }

  /** Calculates what a put needs from the quotas. Returns null if none of them applies. */
  measurePut(request: PutRequest): TxnDemands | null {
    const demands = demandsOfPut(this.#parts.store, request);
    return demands.size === 0 ? null : { demands, makers: NONE, generation: this.#generation };
  }

  /** Calculates what a transaction needs from the quotas. */
  *measure(request: TxnRequest): Steps<TxnDemands> {
    const generation = this.#generation;
    const room: Room = { store: this.#parts.store, taken: this.#taken, makers: [] };
    const demands: Demands = this.isOn() ? yield* demandsOfTxn(room, request) : new Map();
    return { demands, makers: room.makers, generation };
  }

  /** Returns the waiter that replaces `call`, or the error for the write. The demands may be from earlier turns. */
  admit({ demands, makers, generation }: TxnDemands, call: Waiter): Waiter | EtcdError {
    const isOutdated =
      generation !== this.#generation || makers.some((maker) => this.#taken.meets(maker));
    if (isOutdated) return errOutdatedDemands;
    return demands.size === 0 ? call : this.#admit(demands, makers, call);
  }

  #admit(demands: Demands, makers: readonly KeyInterval[], call: Waiter): Waiter | EtcdError {
    const nowMs = this.#parts.clock.monotonicMs();
    const revision = this.#parts.store.revision();
    for (const [total, { bytes, puts }] of demands) {
      const guarded = this.#prefixes.get(total)!;
      const problem = spaceProblem(guarded, bytes, revision) ?? rateProblem(guarded, puts, nowMs);
      if (problem === null) continue;
      guarded.refused++;
      return problem;
    }
    const reserved: [GuardedPrefix, number][] = [];
    for (const [total, { bytes, puts }] of demands) {
      const guarded = this.#prefixes.get(total)!;
      guarded.puts.take(puts);
      if (bytes > 0) reserved.push([guarded, bytes]);
    }
    if (reserved.length === 0 && makers.length === 0) return call;
    return new ReservedWrite(call, this.#taken, { bytes: reserved, makers });
  }

  /** Adopts the cluster's current quotas. Prefixes that already had one keep their counts. */
  #follow(): void {
    const { quotas, store, clock } = this.#parts;
    const list = quotas.list();
    const before = new Map(
      [...this.#prefixes.values()].map((guarded) => [latin1Text(guarded.quota.prefix), guarded]),
    );
    const totals = store.totals();
    totals.setPrefixes(list.map(({ prefix }) => prefix));
    this.#prefixes.clear();
    for (const quota of list) {
      const total = totals.get(quota.prefix)!;
      const guarded =
        before.get(latin1Text(quota.prefix)) ??
        new GuardedPrefix(quota, total, new TokenBucket(clock.monotonicMs()));
      guarded.quota = quota;
      guarded.puts.setRate(quota.puts_per_second);
      this.#prefixes.set(total, guarded);
    }
  }

  #count(): void {
    if (this.#isCounting) return;
    this.#isCounting = true;
    this.#parts.background.add(() => {
      if (!this.#parts.store.countStep()) return true;
      this.#isCounting = false;
      for (const tell of this.#waiting.splice(0)) tell();
      return false;
    });
  }
}

function spaceProblem(guarded: GuardedPrefix, bytes: number, revision: number): EtcdError | null {
  const { quota, total, reservedBytes } = guarded;
  const limitBytes = quota.limit_bytes;
  if (limitBytes === 0 || bytes <= 0) return null;
  // A half-applied write still has its whole reservation, and its deletes may be followed by puts.
  const usedBytes = total.settledBytes(revision);
  if (usedBytes + reservedBytes + bytes <= limitBytes) return null;
  const prefix = utf8Text(quota.prefix);
  return new EtcdError(
    GrpcCode.ResourceExhausted,
    `etcdserver: quota exceeded for prefix ${prefix}: the write needs ${bytes} more ` +
      `bytes, and ${usedBytes} of ${limitBytes} bytes are used; delete keys under the ` +
      `prefix, or raise the quota: ${quotaCommand(prefix, "SIZE")}`,
  );
}

function quotaCommand(prefix: string, limit: string): string {
  return printedCommand(`cairn ctl quota set ${shellWord(prefix)} ${limit}`, UNKNOWN_ENDPOINTS);
}

function rateProblem(guarded: GuardedPrefix, puts: number, nowMs: number): EtcdError | null {
  const { quota } = guarded;
  const waitMs = puts === 0 ? 0 : guarded.puts.waitMs(nowMs);
  if (waitMs === 0) return null;
  const prefix = utf8Text(quota.prefix);
  return new EtcdError(
    GrpcCode.ResourceExhausted,
    `etcdserver: rate limit exceeded for prefix ${prefix}: each member accepts ` +
      `${quota.puts_per_second} writes per second; retry later, or raise the ` +
      `limit: ${quotaCommand(prefix, "--rate=N/s")}`,
    waitMs,
  );
}

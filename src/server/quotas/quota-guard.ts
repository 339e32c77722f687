/**
 * Keeps the database below its quota. A write that could exceed the quota is refused, and the
 * NOSPACE alarm is raised through the log, so that the whole cluster refuses writes until the alarm
 * is disarmed. With --compact-when-full, `SpaceReclaimer` decides when to raise the alarm.
 *
 * The quota counts the bytes in use and not the size of the file. Free pages are reused before the
 * file grows, so an operator who deleted and compacted can write again without defragmenting. etcd
 * counts the file (docs/reference/divergence.md).
 */
import {
  AlarmRequestAlarmAction as Action,
  AlarmType,
  type EtcdError,
  encodeAlarmRequest,
  errNoSpace,
} from "../../api/index.ts";
import type { Database } from "../../database/index.ts";
import type { Logger } from "../../io/index.ts";
import type { Store } from "../../mvcc/index.ts";
import { MEMBER_ITSELF } from "../../state/auth/index.ts";
import type { Alarms } from "../../state/cluster/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import type { Proposer } from "../requests/proposer.ts";

export interface QuotaParts {
  readonly database: Database;
  readonly store: Pick<Store, "revision">;
  readonly alarms: Alarms;
  readonly proposer: Proposer;
  readonly logger: Logger;
  readonly memberId: bigint;
  /** Bytes; Infinity when switched off. */
  readonly quotaBytes: number;
  readonly compactsWhenFull: boolean;
}

export class QuotaGuard {
  /** Cost of the write that `refuse` rejected last. */
  rejectedBytes = 0;
  readonly #parts: QuotaParts;
  /**
   * True while the alarm is being proposed, so that it is raised once and not with every refused
   * write.
   */
  #raising = false;
  #tombstones = { revision: 0, bytes: 0 };

  constructor(parts: QuotaParts) {
    this.#parts = parts;
  }

  quotaBytes(): number {
    return this.#parts.quotaBytes;
  }

  compactsWhenFull(): boolean {
    return this.#parts.compactsWhenFull;
  }

  /**
   * Returns the error for a write that may add `costBytes`, or null. A write that adds nothing
   * always passes.
   */
  refuse(costBytes: number): EtcdError | null {
    if (costBytes === 0) return null;
    const { alarms, compactsWhenFull } = this.#parts;
    const awaitsDisarm = compactsWhenFull && alarms.isActive(AlarmType.NOSPACE);
    if (!awaitsDisarm && this.hasRoom(costBytes)) return null;
    this.rejectedBytes = costBytes;
    if (!compactsWhenFull) this.raiseAlarm();
    return errNoSpace;
  }

  hasRoom(bytes: number): boolean {
    const { database, store, quotaBytes, compactsWhenFull } = this.#parts;
    if (!compactsWhenFull) return database.inUseBytes() + bytes < quotaBytes;
    const exemptBytes = this.#tombstones.revision === store.revision() ? this.#tombstones.bytes : 0;
    // If a burst overshot the quota by a whole batch, a small deletion would not make room.
    return database.inUseBytes() + database.volatileBytes() - exemptBytes + bytes < quotaBytes;
  }

  /**
   * Stops counting the tombstones of the latest revision. A compaction can remove them only after a further write, so
   * they could otherwise keep an empty store full forever.
   */
  exemptTombstones(revision: number, bytes: number): void {
    this.#tombstones = { revision, bytes };
  }

  raiseAlarm(): void {
    const { database, quotaBytes, alarms, memberId, logger } = this.#parts;
    if (this.#raising || alarms.isActive(AlarmType.NOSPACE)) return;
    logger.warn("database space exceeds quota; raising NOSPACE alarm", {
      "in-use-bytes": database.inUseBytes(),
      "quota-bytes": quotaBytes,
    });
    this.#raising = true;
    // If the alarm is refused or lost, the next write raises it again.
    this.#proposeAlarm(Action.ACTIVATE, memberId, () => {
      this.#raising = false;
    });
  }

  /** Disarms the alarm of a member, and calls `done` whether or not that succeeds. */
  disarmAlarm(memberId: bigint, done: () => void): void {
    this.#parts.logger.info("the database is below its space quota again; disarming NOSPACE alarm");
    this.#proposeAlarm(Action.DEACTIVATE, memberId, done);
  }

  #proposeAlarm(action: number, memberID: bigint, done: () => void): void {
    const { proposer } = this.#parts;
    const request = { action, memberID, alarm: AlarmType.NOSPACE };
    const waiter = { succeed: done, fail: done };
    proposer.proposeAs(MEMBER_ITSELF, CommandKind.alarm, encodeAlarmRequest, request, waiter);
  }
}

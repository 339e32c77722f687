/** Raises and disarms the NOSPACE alarm through the log. While it is raised, the whole cluster rejects writes. */
import {
  AlarmRequestAlarmAction as Action,
  AlarmType,
  encodeAlarmRequest,
} from "../../api/index.ts";
import type { Logger } from "../../io/index.ts";
import { MEMBER_ITSELF } from "../../state/auth/index.ts";
import type { Alarms } from "../../state/cluster/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import type { Proposer } from "../requests/proposer.ts";

export interface SpaceAlarmParts {
  readonly database: { inUseBytes(): number };
  readonly limits: { readonly quotaBytes: number };
  readonly alarms: Alarms;
  readonly proposer: Proposer;
  readonly logger: Logger;
  readonly memberId: bigint;
}

export class SpaceAlarm {
  readonly #parts: SpaceAlarmParts;
  /** True while the alarm is being proposed, so that it is raised once and not for every rejected write. */
  #isRaising = false;

  constructor(parts: SpaceAlarmParts) {
    this.#parts = parts;
  }

  isActive(): boolean {
    return this.#parts.alarms.isActive(AlarmType.NOSPACE);
  }

  raise(): void {
    const { database, limits, memberId, logger } = this.#parts;
    if (this.#isRaising || this.isActive()) return;
    logger.warn("database space exceeds quota; raising NOSPACE alarm", {
      "in-use-bytes": database.inUseBytes(),
      "quota-bytes": limits.quotaBytes,
    });
    this.#isRaising = true;
    // If the alarm is rejected or lost, the next write raises it again.
    this.#propose(Action.ACTIVATE, memberId, () => {
      this.#isRaising = false;
    });
  }

  /** Disarms the alarm of a member, and calls `done` whether or not that succeeds. */
  disarm(memberId: bigint, done: () => void): void {
    this.#parts.logger.info("the database is below its space quota again; disarming NOSPACE alarm");
    this.#propose(Action.DEACTIVATE, memberId, done);
  }

  #propose(action: number, memberID: bigint, done: () => void): void {
    const { proposer } = this.#parts;
    const request = { action, memberID, alarm: AlarmType.NOSPACE };
    const waiter = { succeed: done, fail: done };
    proposer.proposeAs(MEMBER_ITSELF, CommandKind.alarm, encodeAlarmRequest, request, waiter);
  }
}

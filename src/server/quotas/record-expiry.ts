/**
 * Lets the idempotency records of a full store expire. They age only with the time marks in the log, and a leader
 * writes a mark only before a command. A store that rejects all writes would therefore keep them forever.
 */
import { encodeLeaseCheckpointRequest } from "../../api/index.ts";
import type { Clock, Timer } from "../../io/index.ts";
import { MEMBER_ITSELF } from "../../state/auth/index.ts";
import { CommandKind } from "../../state/machine/index.ts";
import type { Proposer } from "../requests/proposer.ts";

export interface RecordExpiryParts {
  readonly records: { isEmpty(): boolean };
  readonly proposer: Pick<Proposer, "proposeAs">;
  readonly clock: Clock;
}

const INTERVAL_MS = 1000;
/** Number of commands after a rejected write. A record expires after at most 160 marks. */
const COMMANDS_MAX = 200;

export class RecordExpiry {
  readonly #parts: RecordExpiryParts;
  #timer: Timer | null = null;
  #commandsLeft = 0;

  constructor(parts: RecordExpiryParts) {
    this.#parts = parts;
  }

  /** Called when a write was rejected for lack of space. */
  noteRejection(): void {
    const isRunning = this.#commandsLeft > 0;
    this.#commandsLeft = COMMANDS_MAX;
    if (!isRunning) this.#schedule();
  }

  stop(): void {
    this.#commandsLeft = 0;
    this.#timer?.cancel();
  }

  /** Only the timer reads the records, because a proposal also fails when the database has become unusable. */
  #schedule(): void {
    if (this.#commandsLeft <= 0) return;
    this.#timer = this.#parts.clock.setTimer(INTERVAL_MS, () => {
      if (this.#parts.records.isEmpty()) this.#commandsLeft = 0;
      else this.#propose();
    });
  }

  /** Proposes a checkpoint of no leases, which every release applies without an effect. */
  #propose(): void {
    const done = (): void => {
      this.#commandsLeft--;
      this.#schedule();
    };
    const waiter = { succeed: done, fail: done };
    const kind = CommandKind.leaseCheckpoint;
    this.#parts.proposer.proposeAs(MEMBER_ITSELF, kind, encodeLeaseCheckpointRequest, {}, waiter);
  }
}

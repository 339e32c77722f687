/**
 * Limits the memory of large transactions, which take up to 30 times their size once they are decoded. gRPC, the JSON
 * gateway and `POST /txn` share one queue, in which such a transaction waits undecoded until earlier ones have ended.
 *
 * An admitted transaction must release its ticket when its service has responded or its caller has left, and must not
 * wait for its client or for another ticket before that. The queue therefore always advances.
 */
import { type EtcdError, errNoLeader, errUnfinishedRequests } from "../api/index.ts";
import { budget } from "../base/budget.ts";
import type { Background, Clock } from "../io/index.ts";
import type { ByteAccount, ByteBudget } from "./http2/index.ts";

/** Maximum number of comparisons and operations in a transaction that never waits. */
export const SMALL_OPERATIONS_MAX = 64;
/** Number of operations at which counting may stop, which bounds the work for a request that has not been admitted. */
export const COUNTED_OPERATIONS_MAX = 4096;
/** Approximate memory of a decoded operation and its result. JSON also leaves texts and intermediate objects. */
const OPERATION_BYTES = { protobuf: 512, json: 2048 } as const;
/** Number of copies of a request's bytes that exist while it is served. */
const COPIES = 3;
/** Approximate memory of a waiting call, apart from its request. */
const CALL_BYTES = 2048;
/** Budget units for admitting or rejecting a waiting transaction. */
const ADMISSION_UNITS = 5;

export interface LargeTransactionsParts {
  readonly clock: Clock;
  readonly background: Background;
  /** Returns the memory for admitted transactions. The last one that is admitted may exceed it. */
  readonly capacityBytes: () => number;
  /** Bounds the bytes of waiting transactions. */
  readonly backlog: ByteBudget;
  readonly hasLeader: () => boolean;
  readonly requestTimeoutMs: number;
}

export interface Ticket {
  isWaiting: boolean;
  /** Called when the wait ends: with null to decode the transaction, or with the error for its caller. */
  onTurn: (error: EtcdError | null) => void;
  /** Frees the memory or the place in the queue. Further calls do nothing. */
  release(): void;
}

interface Waiter {
  readonly ticket: Ticket;
  readonly sinceMs: number;
  readonly costBytes: number;
}

/** The waiting transactions of one connection, in the order of their arrival. */
interface Line {
  readonly account: ByteAccount;
  readonly waiters: Set<Waiter>;
}

export class LargeTransactions {
  readonly #parts: LargeTransactionsParts;
  /** Connections take turns, so that a bulk loader delays another client by only one transaction. */
  readonly #lines = new Map<object, Line>();
  #admittedBytes = 0;

  constructor(parts: LargeTransactionsParts) {
    this.#parts = parts;
  }

  /**
   * Returns null for a small transaction, or an error if the queue is full. Otherwise, the ticket accounts for the
   * request's `byteCount` from now on. `connection` is any object that identifies the connection.
   */
  enter(
    connection: object,
    operationCount: number,
    byteCount: number,
    encoding: keyof typeof OPERATION_BYTES = "protobuf",
  ): Ticket | EtcdError | null {
    if (operationCount <= SMALL_OPERATIONS_MAX) return null;
    const { backlog, capacityBytes, clock } = this.#parts;
    // No transaction counts for more than half, so that a slow one cannot block all others.
    const costBytes = Math.floor(
      Math.min(
        operationCount * OPERATION_BYTES[encoding] + byteCount * COPIES,
        capacityBytes() / 2,
      ),
    );
    const ticket: Ticket = { isWaiting: false, onTurn: ignore, release: ignore };
    if (this.#lines.size === 0 && this.#hasRoom()) {
      this.#admit(ticket, costBytes);
      return ticket;
    }
    const line = this.#lines.get(connection) ?? { account: backlog.open(), waiters: new Set() };
    const waitingBytes = byteCount + CALL_BYTES;
    if (!line.account.allows(waitingBytes)) return errUnfinishedRequests;
    const waiter = { ticket, sinceMs: clock.monotonicMs(), costBytes };
    line.account.add(waitingBytes);
    line.waiters.add(waiter);
    this.#lines.set(connection, line);
    ticket.isWaiting = true;
    ticket.release = () => {
      ticket.isWaiting = false;
      ticket.onTurn = ignore;
      ticket.release = ignore;
      line.account.giveBack(waitingBytes);
      line.waiters.delete(waiter);
      if (line.waiters.size === 0) this.#lines.delete(connection);
    };
    return ticket;
  }

  #hasRoom(): boolean {
    return this.#admittedBytes < this.#parts.capacityBytes();
  }

  #admit(ticket: Ticket, costBytes: number): void {
    this.#admittedBytes += costBytes;
    ticket.release = () => {
      ticket.release = ignore;
      this.#admittedBytes -= costBytes;
      // A ticket may be released while an entry is being applied, so no other request may start from here.
      if (this.#lines.size > 0) this.#parts.background.add(this.#advance);
    };
  }

  /** Ends the wait of the next transaction if there is room, and returns whether it did. */
  readonly #advance = (): boolean => {
    const next = this.#lines.entries().next().value;
    if (next === undefined || !this.#hasRoom()) return false;
    budget.spend(ADMISSION_UNITS);
    const [connection, line] = next;
    const { ticket, sinceMs, costBytes } = line.waiters.values().next().value!;
    const { onTurn } = ticket;
    this.#lines.delete(connection);
    this.#lines.set(connection, line);
    ticket.release();
    const { clock, hasLeader, requestTimeoutMs } = this.#parts;
    // Without a leader, each group of admitted transactions would take another request timeout to fail.
    if (clock.monotonicMs() - sinceMs >= requestTimeoutMs && !hasLeader()) onTurn(errNoLeader);
    else {
      this.#admit(ticket, costBytes);
      onTurn(null);
    }
    return true;
  };
}

function ignore(): void {}

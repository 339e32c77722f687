/** Share of one request in the budget for unfinished requests. */
import { EtcdError, errTooLargeForMemory } from "../../api/index.ts";
import type { ByteAccount } from "../http2/index.ts";
import type { LargeTransactions, Ticket } from "../large-transactions.ts";

export class HeldBytes {
  readonly #requests: ByteAccount;
  #bytes = 0;
  #isComplete = false;
  /** Set for a large transaction. */
  ticket: Ticket | null = null;

  constructor(requests: ByteAccount) {
    this.#requests = requests;
  }

  /** Counts more bytes. Returns false if there is no room for them. */
  readonly add = (bytes: number): boolean => this.set(this.#bytes + bytes);

  /** Like `add`, for the decoded operations of a request. Throws if they can never fit. */
  readonly addDecoded = (bytes: number): boolean => {
    if (this.add(bytes)) return true;
    if (this.#requests.exceedsAlone(this.#bytes + bytes)) throw errTooLargeForMemory;
    return false;
  };

  /**
   * Sets the number of bytes that the request holds. Returns false if there is no room for more.
   */
  set(bytes: number): boolean {
    const more = bytes - this.#bytes;
    if (more > 0 && !this.#requests.allows(more)) return false;
    this.#bytes = bytes;
    if (more > 0) this.#requests.add(more);
    else this.#requests.giveBack(-more);
    return true;
  }

  /** Notes whether the request waits for the member, and not for more bytes from its client. */
  setComplete(isComplete: boolean): void {
    this.#requests.completeCount += Number(isComplete) - Number(this.#isComplete);
    this.#isComplete = isComplete;
  }

  /** Moves the bytes of a large transaction to a ticket. Returns an error if the queue is full. */
  enter(queue: LargeTransactions | undefined, operationCount: number): EtcdError | null {
    const ticket = queue?.enter(this.#requests, operationCount, this.#bytes, "json") ?? null;
    if (ticket === null || ticket instanceof EtcdError) return ticket;
    this.ticket = ticket;
    this.set(0);
    return null;
  }

  /** Frees everything, because the request has ended. */
  release(): void {
    this.set(0);
    this.setComplete(false);
    this.ticket?.release();
  }
}

/** Share of one request in the budget for unfinished requests. */
import { errTooLargeForMemory } from "../../api/index.ts";
import type { ByteAccount } from "../http2/index.ts";

export class HeldBytes {
  readonly #requests: ByteAccount;
  #bytes = 0;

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
}

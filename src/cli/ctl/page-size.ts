/** Reads pages whose number of keys shrinks when the member rejects a response as too large for its memory. */
import { type RangeResponse, RESPONSE_TOO_LARGE } from "../../api/index.ts";

const REDUCTION = 4;

export class PageSize {
  #keys: number;

  constructor(keys: number) {
    this.#keys = keys;
  }

  /** Calls `range` with the largest limit that has not been rejected. Later pages keep a reduced limit. */
  async read(range: (limit: number) => Promise<RangeResponse>): Promise<RangeResponse> {
    for (;;) {
      const limit = this.#keys;
      try {
        return await range(limit);
      } catch (error) {
        if (limit === 1 || !(error as Error).message.includes(RESPONSE_TOO_LARGE)) throw error;
        this.#keys = Math.ceil(limit / REDUCTION);
      }
    }
  }
}

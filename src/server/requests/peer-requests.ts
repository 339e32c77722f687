/**
 * Answers the questions of other members apart from raft's messages: renewals of leases, hashes to
 * compare, and promotions. A question is a name and some bytes, and gets one answer.
 */
import { utf8 } from "../../base/bytes.ts";
import { once } from "../../base/once.ts";
import type { PeerAnswer } from "../../peer/index.ts";

/** If a handler returns a promise that rejects, the peer gets the error. */
export type PeerRequestHandler = (
  from: bigint,
  body: Uint8Array,
  respond: (answer: PeerAnswer) => void,
) => unknown;

/**
 * Status for a question that this member does not know, because the sender runs another version.
 */
export const STATUS_UNKNOWN_REQUEST = 404;
const STATUS_FAILED = 500;

export class PeerRequests {
  readonly #handlers = new Map<string, PeerRequestHandler>();

  register(name: string, handler: PeerRequestHandler): void {
    this.#handlers.set(name, handler);
  }

  handle(
    from: bigint,
    name: string,
    body: Uint8Array,
    respond: (answer: PeerAnswer) => void,
  ): void {
    const handler = this.#handlers.get(name);
    if (handler === undefined) {
      respond({ status: STATUS_UNKNOWN_REQUEST, body: utf8(`unknown request ${name}`) });
      return;
    }
    const respondOnce = once(respond);
    const result = handler(from, body, respondOnce);
    // An asynchronous handler can resume after its member has stopped and closed its database.
    if (result instanceof Promise) {
      result.catch((error) => respondOnce({ status: STATUS_FAILED, body: utf8(String(error)) }));
    }
  }
}

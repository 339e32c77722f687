/** Sends the responses that consist of a header and one list: users, roles and permissions. */
import {
  EncodedMessage,
  encoded,
  errContextCanceled,
  errTooManyReads,
  type ProtoWriter,
  type ResponseHeaderInit,
  type UnaryCall,
} from "../../api/index.ts";
import { budget } from "../../base/budget.ts";
import type { Background } from "../../io/index.ts";
import { LongReads } from "../background/long-reads.ts";

/** Maximum number of long lists that are encoded at the same time. */
const RUNNING_MAX = 2;
/** Number of items that are encoded in one piece. */
const PIECE_ITEMS = 128;
const ITEM_UNITS = 1 / 4;

export interface AuthList<Response, Item> {
  readonly header: ResponseHeaderInit;
  /** The auth store replaces its arrays rather than changing them, so this one stays as it is. */
  readonly items: readonly Item[];
  /** Returns a response that has these items and no header. */
  readonly responseOf: (items: readonly Item[]) => Response;
  readonly encode: (writer: ProtoWriter, response: Response) => void;
}

export class AuthLists {
  readonly #longReads: LongReads;

  constructor(background: Background) {
    this.#longReads = new LongReads(background, RUNNING_MAX);
  }

  /** Responds at once with a short list, and encodes a long one in steps. */
  send<Response extends object, Item>(
    call: UnaryCall<Response>,
    { header, items, responseOf, encode }: AuthList<Response, Item>,
  ): void {
    const plain = (): Response => ({ header, ...responseOf(items) });
    if (items.length <= PIECE_ITEMS) {
      call.succeed(plain());
      return;
    }
    // Encoded messages can be joined: their lists are appended to each other.
    const pieces = [encoded(encode, { header, ...responseOf([]) })];
    let next = 0;
    const step = (): boolean => {
      if (call.aborted) {
        call.fail(errContextCanceled);
        return false;
      }
      do {
        const piece = encoded(encode, responseOf(items.slice(next, next + PIECE_ITEMS)));
        pieces.push(piece);
        next += PIECE_ITEMS;
        budget.spend(PIECE_ITEMS * ITEM_UNITS);
        budget.spendItem(piece.length);
      } while (next < items.length && !budget.isSpent());
      if (next < items.length) return true;
      call.succeed(new EncodedMessage(pieces, plain, 0, { header }) as never);
      return false;
    };
    const isQueued = this.#longReads.add({
      get aborted(): boolean {
        return call.aborted;
      },
      begin(): void {},
      step,
      abandon: (): void => call.fail(errContextCanceled),
    });
    if (!isQueued) call.fail(errTooManyReads);
  }
}

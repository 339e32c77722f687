/**
 * Counts the data from which a response is rendered in its connection's budget for unread
 * responses, until the client has read it or has left.
 */
import type { PieceReader } from "../../api/index.ts";
import type { ByteAccount } from "../http2/index.ts";
import { announcedBytes, SMALL_ANSWER_BYTES } from "./fetch-handler.ts";
import type { Texts } from "./streamed-response.ts";

export class ResponseMemory {
  readonly #answers: ByteAccount;
  readonly #signal: AbortSignal;
  #bytes = 0;

  /** The signal is aborted when nobody waits for the rest of the response. */
  constructor(answers: ByteAccount, signal: AbortSignal) {
    this.#answers = answers;
    this.#signal = signal;
  }

  /** True if `hold` may reject more than a small response. */
  get isScarce(): boolean {
    return this.#answers.isPressed;
  }

  /** Counts more bytes. Returns false if there is no room for them. A small response always fits. */
  hold(bytes: number): boolean {
    if (this.#bytes + bytes >= SMALL_ANSWER_BYTES && !this.#answers.allows(bytes)) return false;
    this.add(bytes);
    return true;
  }

  /** Returns whether the listener will accept a rendered response, which may be larger than its data. */
  fits(response: Response): boolean {
    const bytes = announcedBytes(response);
    return bytes < SMALL_ANSWER_BYTES || this.#answers.allows(bytes);
  }

  /** Counts more bytes, whether or not there is room. */
  add(bytes: number): void {
    if (this.#signal.aborted || bytes === 0) return;
    if (this.#bytes === 0) this.#signal.addEventListener("abort", this.releaseAll);
    this.#bytes += bytes;
    this.#answers.add(bytes);
  }

  release(bytes: number): void {
    const counted = Math.min(bytes, this.#bytes);
    if (counted === 0) return;
    this.#bytes -= counted;
    this.#answers.giveBack(counted);
    if (this.#bytes === 0) this.#signal.removeEventListener("abort", this.releaseAll);
  }

  readonly releaseAll = (): void => this.release(this.#bytes);

  /** Passes on the texts that are rendered from a held message, and releases what has been read. */
  *releasing(reader: PieceReader, texts: Texts): Generator<string, void> {
    let releasedBytes = 0;
    try {
      for (const text of texts) {
        this.release(reader.position - releasedBytes);
        releasedBytes = reader.position;
        yield text;
      }
    } finally {
      this.release(reader.byteCount - releasedBytes);
    }
  }
}

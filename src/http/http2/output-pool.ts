/**
 * Output buffers that all connections of a server share. A connection has one only while it has
 * unsent bytes, so idle connections need no memory. The number of free buffers is bounded, and
 * grown ones are dropped. The pool also has the budgets of waiting answers and requests.
 *
 * When many connections write in one turn, as in the fan-out of a watch event, those beyond the
 * pooled buffers start with a small one, which grows if it has to.
 */
import { errUnreadResponses, type ProtoWriter, type RejectionObserver } from "../../api/index.ts";
import { ByteBudget } from "./byte-budget.ts";

const SMALL_BUFFER_BYTES = 1024;
const SMALL_POOLED_MAX = 1024;
const BUFFER_BYTES = 64 * 1024;
const POOLED_MAX = 64;
/** Size for long answers up to a connection's high-water mark, and one frame more. */
const LONG_BUFFER_BYTES = 320 * 1024;
const LONG_POOLED_MAX = 16;

/** Buffer of an idle writer, which is too short for any write. */
const NOTHING = new Uint8Array(1);

export class OutputPool {
  readonly answers: ByteBudget;
  readonly requests: ByteBudget;
  rejections: RejectionObserver | null = null;
  readonly #freeSmall: Uint8Array[] = [];
  readonly #free: Uint8Array[] = [];
  readonly #freeLong: Uint8Array[] = [];
  /** Buffers over the same memory, because sockets convert anything else, which is slow. */
  readonly #asBuffers = new WeakMap<Uint8Array, Buffer>();

  constructor(answers: ByteBudget = new ByteBudget(), requests: ByteBudget = new ByteBudget()) {
    this.answers = answers;
    this.requests = requests;
  }

  /** Reports an HTTP request that a listener has rejected because of the budget for responses. */
  noteUnread(method: string, target: string, peerAddress: string): void {
    this.rejections?.note(`${method} ${target.split("?", 1)[0]}`, peerAddress, errUnreadResponses);
  }

  /** Gives `writer` a buffer if it has none. */
  equip(writer: ProtoWriter): void {
    if (writer.bytes === NOTHING) writer.bytes = this.take();
  }

  take(): Uint8Array {
    return this.#free.pop() ?? this.#freeSmall.pop() ?? this.#allocate(SMALL_BUFFER_BYTES);
  }

  #allocate(length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    this.#asBuffers.set(bytes, Buffer.from(bytes.buffer));
    return bytes;
  }

  /** Returns the content of `writer` for a socket. */
  written({ bytes, position }: ProtoWriter): Uint8Array {
    return (this.#asBuffers.get(bytes) ?? bytes).subarray(0, position);
  }

  /** Gives `writer` a larger buffer if `count` more bytes do not fit into the one that it has. */
  equipForLong(writer: ProtoWriter, count: number): void {
    this.equip(writer);
    const { bytes, position } = writer;
    if (position + count <= bytes.length || bytes.length >= LONG_BUFFER_BYTES) return;
    if (position + count <= BUFFER_BYTES) {
      writer.reserve(count);
      return;
    }
    writer.bytes = this.#freeLong.pop() ?? this.#allocate(LONG_BUFFER_BYTES);
    writer.bytes.set(bytes.subarray(0, position));
    this.takeBack(bytes);
  }

  /** Takes back the buffer of a writer whose bytes are all sent. */
  release(writer: ProtoWriter): void {
    this.takeBack(this.detach(writer));
  }

  /** Returns the writer's buffer, which now belongs to the caller. The writer begins again. */
  detach(writer: ProtoWriter): Uint8Array {
    const bytes = writer.bytes;
    writer.bytes = NOTHING;
    writer.position = 0;
    return bytes;
  }

  /** Takes back a buffer that nobody uses any more. */
  takeBack(bytes: Uint8Array): void {
    const { length } = bytes;
    if (length === SMALL_BUFFER_BYTES) {
      if (this.#freeSmall.length < SMALL_POOLED_MAX) this.#freeSmall.push(bytes);
    } else if (length === LONG_BUFFER_BYTES) {
      if (this.#freeLong.length < LONG_POOLED_MAX) this.#freeLong.push(bytes);
    } else if (length > SMALL_BUFFER_BYTES && this.#free.length < POOLED_MAX) {
      // A buffer that had to grow shows that the pool needs another one of the full size.
      const isPooled = length === BUFFER_BYTES && this.#asBuffers.has(bytes);
      this.#free.push(isPooled ? bytes : this.#allocate(BUFFER_BYTES));
    }
  }
}

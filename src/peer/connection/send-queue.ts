/**
 * The messages that wait for one connection, in two lanes. Urgent messages leave before bulk data,
 * so even without a connection of their own, they wait only for what the socket already has. Each
 * lane keeps its order, because an append that overtakes another one would be rejected.
 *
 * Messages wait as raft made them and are encoded when they leave. Until then they share their
 * entries with the log. Each lane is bounded, and a message that does not fit is refused. Pure.
 */
import type { Message } from "../../raft/index.ts";
import { laneOf, messageBytes } from "../wire/message-codec.ts";

/** A message, or a frame that is already encoded. */
export type Queued = Message | Uint8Array;

export interface SendQueueLimits {
  readonly bulkMessagesMax: number;
  readonly bulkBytesMax: number;
  readonly urgentMessagesMax: number;
}

export class SendQueue {
  readonly #limits: SendQueueLimits;
  readonly #urgent = new Lane();
  readonly #bulk = new Lane();

  constructor(limits: SendQueueLimits) {
    this.#limits = limits;
  }

  get isEmpty(): boolean {
    return this.#urgent.length === 0 && this.#bulk.length === 0;
  }

  get messages(): number {
    return this.#urgent.length + this.#bulk.length;
  }

  get bytes(): number {
    return this.#urgent.bytes + this.#bulk.bytes;
  }

  /** Adds a message. Returns false if there is no room. */
  offer(message: Message): boolean {
    const bytes = messageBytes(message);
    if (laneOf(message) === "urgent") return this.#offerUrgent(message, bytes);
    return this.#offerBulk(message, bytes);
  }

  offerFrame(frame: Uint8Array, isUrgent: boolean): boolean {
    if (isUrgent) return this.#offerUrgent(frame, frame.length);
    return this.#offerBulk(frame, frame.length);
  }

  /** The next item to send. Null if the queue is empty. */
  take(): Queued | null {
    return this.#urgent.take() ?? this.#bulk.take();
  }

  clear(): void {
    this.#urgent.clear();
    this.#bulk.clear();
  }

  #offerUrgent(item: Queued, bytes: number): boolean {
    if (this.#urgent.length >= this.#limits.urgentMessagesMax) return false;
    this.#urgent.push(item, bytes);
    return true;
  }

  /**
   * An item that is larger than the whole lane is accepted if the lane is empty, or it could never
   * be sent.
   */
  #offerBulk(item: Queued, bytes: number): boolean {
    const { bulkMessagesMax, bulkBytesMax } = this.#limits;
    const { length, bytes: waiting } = this.#bulk;
    if (length >= bulkMessagesMax || (length > 0 && waiting + bytes > bulkBytesMax)) return false;
    this.#bulk.push(item, bytes);
    return true;
  }
}

/** A first-in, first-out queue that keeps no reference to items that have left. */
class Lane {
  #items: (Queued | undefined)[] = [];
  #sizes: number[] = [];
  #head = 0;
  #tail = 0;
  bytes = 0;

  get length(): number {
    return this.#tail - this.#head;
  }

  push(item: Queued, bytes: number): void {
    this.#items[this.#tail] = item;
    this.#sizes[this.#tail++] = bytes;
    this.bytes += bytes;
  }

  take(): Queued | null {
    if (this.#head === this.#tail) return null;
    const item = this.#items[this.#head]!;
    this.bytes -= this.#sizes[this.#head]!;
    this.#items[this.#head++] = undefined;
    if (this.#head === this.#tail) {
      this.#head = 0;
      this.#tail = 0;
    } else if (this.#head >= COMPACT_AT && this.#head * 2 > this.#tail) this.#compact();
    return item;
  }

  clear(): void {
    this.#items = [];
    this.#sizes = [];
    this.#head = 0;
    this.#tail = 0;
    this.bytes = 0;
  }

  #compact(): void {
    this.#items = this.#items.slice(this.#head, this.#tail);
    this.#sizes = this.#sizes.slice(this.#head, this.#tail);
    this.#tail -= this.#head;
    this.#head = 0;
  }
}

const COMPACT_AT = 64;

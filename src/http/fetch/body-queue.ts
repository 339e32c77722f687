const HIGH_WATER_BYTES = 64 * 1024;

type Read = IteratorResult<Uint8Array, undefined>;

/**
 * The body of a request, for one reader. Handlers see it as a `ReadableStream`, of which it has
 * `getReader`, `cancel` and iteration, at a fraction of the cost.
 */
export class BodyQueue {
  readonly #chunks: Uint8Array[] = [];
  readonly #onRoom: () => void;
  #bytes = 0;
  /** Null while more bytes may arrive. */
  #end: Error | "complete" | null = null;
  #wake: (() => void) | null = null;

  /** `onRoom` is called when bytes were read or discarded, and the queue is not full. */
  constructor(onRoom: () => void) {
    this.#onRoom = onRoom;
  }

  /** Whether the transport must stop receiving until `onRoom` is called. */
  get isFull(): boolean {
    return this.#bytes >= HIGH_WATER_BYTES;
  }

  /** Whether further bytes are still wanted. */
  get isOpen(): boolean {
    return this.#end === null;
  }

  push(chunk: Uint8Array): void {
    if (!this.isOpen) return;
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    this.#wake?.();
  }

  close(): void {
    this.#end ??= "complete";
    this.#wake?.();
  }

  /** Discards a body that is incomplete. Its reader gets the error, so that it never takes a part for the whole. */
  fail(error: Error): void {
    if (!this.isOpen) return;
    this.#end = error;
    this.#discard();
  }

  getReader(): this {
    return this;
  }

  async read(): Promise<Read> {
    if (this.#chunks.length === 0 && this.isOpen) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = null;
    }
    if (this.#end instanceof Error) throw this.#end;
    const value = this.#chunks.shift();
    if (value === undefined) return { done: true, value };
    this.#bytes -= value.length;
    if (!this.isFull) this.#onRoom();
    return { done: false, value };
  }

  async cancel(): Promise<void> {
    this.#end ??= "complete";
    this.#discard();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void> {
    try {
      for (let next = await this.read(); !next.done; next = await this.read()) yield next.value;
    } finally {
      await this.cancel();
    }
  }

  #discard(): void {
    this.#chunks.length = 0;
    this.#bytes = 0;
    this.#wake?.();
    this.#onRoom();
  }
}

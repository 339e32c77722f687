/** The bytes that wait for one directed link. Each connection is a queue, and busy connections share the bandwidth equally. */
import type { SimEvent } from "./event-heap.ts";
import type { SimWorld } from "./sim-world.ts";

export type Connection = "urgent" | "bulk" | "snapshot";

interface Packet {
  remainingBytes: number;
  readonly onSent: () => void;
}

export class LinkQueue {
  readonly #world: SimWorld;
  /** Queues that are not empty. */
  readonly #queues = new Map<Connection, Packet[]>();
  #bytesPerMs = Number.POSITIVE_INFINITY;
  #advancedMs = 0;
  #event: SimEvent | null = null;

  constructor(world: SimWorld) {
    this.#world = world;
  }

  get isInstant(): boolean {
    return this.#bytesPerMs === Number.POSITIVE_INFINITY && this.#queues.size === 0;
  }

  setBandwidth(bytesPerMs: number): void {
    this.#advance();
    this.#bytesPerMs = bytesPerMs;
    this.#schedule();
  }

  /** Calls `onSent` when the last byte has left. */
  send(connection: Connection, bytes: number, onSent: () => void): void {
    if (this.isInstant) {
      onSent();
      return;
    }
    this.#advance();
    if (!this.#queues.has(connection)) this.#queues.set(connection, []);
    this.#queues.get(connection)!.push({ remainingBytes: bytes, onSent });
    this.#schedule();
  }

  #advance(): void {
    const elapsedMs = this.#world.nowMs - this.#advancedMs;
    this.#advancedMs = this.#world.nowMs;
    if (elapsedMs === 0) return;
    const bytes = (elapsedMs * this.#bytesPerMs) / this.#queues.size;
    for (const [first] of this.#queues.values()) first.remainingBytes -= bytes;
  }

  #schedule(): void {
    if (this.#event !== null) this.#event.isCancelled = true;
    if (this.#queues.size === 0) return;
    const [connection, queue] = [...this.#queues].reduce((one, other) =>
      other[1][0].remainingBytes < one[1][0].remainingBytes ? other : one,
    );
    const delayMs = (queue[0].remainingBytes * this.#queues.size) / this.#bytesPerMs;
    this.#event = this.#world.after(delayMs, () => {
      this.#advance();
      const { onSent } = queue.shift()!;
      if (queue.length === 0) this.#queues.delete(connection);
      this.#schedule();
      onSent();
    });
  }
}

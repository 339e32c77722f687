/** The bytes that wait for one directed link. Each connection is a queue, and busy connections share the bandwidth equally. */
import type { SimEvent } from "./event-heap.ts";
import type { SimWorld } from "./sim-world.ts";

export type Connection = "urgent" | "bulk" | "snapshot";

interface Packet {
  remainingBytes: number;
  readonly onSent: () => void;
}

/** A path that carries heartbeats, but no large packets or too little other data. */
export interface BulkLimit {
  readonly packetBytesMax?: number;
  readonly bytesPerMs?: number;
}

/** A connection that has lost a packet carries nothing until the transport finds it silent, and dials again. */
const SILENT_MS = 5000;

export class LinkQueue {
  readonly #world: SimWorld;
  /** Queues that are not empty. */
  readonly #queues = new Map<Connection, Packet[]>();
  #bytesPerMs = Number.POSITIVE_INFINITY;
  #advancedMs = 0;
  #event: SimEvent | null = null;
  #packetBytesMax = Number.POSITIVE_INFINITY;
  #isBulkSilent = false;
  /** The bottleneck that only bulk data and snapshots pass. */
  #bulk: LinkQueue | null = null;
  /** Called when the bulk connection ends after its silence. */
  onBroken = () => {};

  constructor(world: SimWorld) {
    this.#world = world;
  }

  get isInstant(): boolean {
    const isLimited = Number.isFinite(Math.min(this.#bytesPerMs, this.#packetBytesMax));
    return !isLimited && this.#queues.size === 0 && this.#bulk?.isInstant !== false;
  }

  limitBulk({ packetBytesMax = Infinity, bytesPerMs = Infinity }: BulkLimit): void {
    this.#packetBytesMax = packetBytesMax;
    if (packetBytesMax === Infinity) this.#isBulkSilent = false;
    if (bytesPerMs < Infinity) this.#bulk ??= new LinkQueue(this.#world);
    this.#bulk?.setBandwidth(bytesPerMs);
  }

  setBandwidth(bytesPerMs: number): void {
    this.#advance();
    this.#bytesPerMs = bytesPerMs;
    this.#schedule();
  }

  /** Calls `onSent` when the last byte has left. Returns false if the data is dropped. */
  send(connection: Connection, bytes: number, onSent: () => void): boolean {
    if (connection !== "urgent" && this.#drops(connection, bytes)) return false;
    const enqueue = () => this.#enqueue(connection, bytes, onSent);
    if (connection === "urgent" || this.#bulk === null) enqueue();
    else this.#bulk.send(connection, bytes, enqueue);
    return true;
  }

  #drops(connection: Connection, bytes: number): boolean {
    const isLarge = bytes > this.#packetBytesMax;
    if (connection === "snapshot") return isLarge;
    if (isLarge && !this.#isBulkSilent) {
      this.#isBulkSilent = true;
      this.#world.after(SILENT_MS, () => {
        this.#isBulkSilent = false;
        this.onBroken();
      });
    }
    return this.#isBulkSilent;
  }

  #enqueue(connection: Connection, bytes: number, onSent: () => void): void {
    if (this.#bytesPerMs === Infinity && this.#queues.size === 0) {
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

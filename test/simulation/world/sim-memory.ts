/** The memory of a simulated process. It is far from its limit, except while a fault fills it. */
import type { ProcessMemory } from "../../../src/io/index.ts";
import type { SimWorld } from "./sim-world.ts";

const RUNTIME_BYTES = 80 << 20;
/** Time that a member may take to notice that memory is free again. */
const RECOVERY_MS = 10_000;

export class SimMemory implements ProcessMemory {
  readonly #world: SimWorld;
  #bytes = RUNTIME_BYTES;
  #shortUntilMs = Number.NEGATIVE_INFINITY;

  constructor(world: SimWorld) {
    this.#world = world;
  }

  residentBytes(): number {
    return this.#world.nowMs < this.#shortUntilMs ? this.#bytes : RUNTIME_BYTES;
  }

  collect(): void {}

  fill(bytes: number, durationMs: number): void {
    this.#bytes = bytes;
    this.#shortUntilMs = this.#world.nowMs + durationMs;
  }

  /** Returns whether the member may reject requests for lack of memory. */
  wasShort(): boolean {
    return this.#world.nowMs < this.#shortUntilMs + RECOVERY_MS;
  }
}

/** Parts of a member that are started with it, hear of applied entries, or must be stopped. */

export interface Part {
  start?(): void;
  /** Called after entries were applied. */
  onApplied?(): void;
  stop?(): void;
}

export class PartList {
  readonly #parts: Part[] = [];
  /** The few parts that have `onApplied`, which runs for every write. */
  readonly #observers: Part[] = [];

  /** Adds a part. Called where the part is made. */
  add(part: Part): void {
    this.#parts.push(part);
    if (part.onApplied !== undefined) this.#observers.push(part);
  }

  /** Starts the parts in the order in which they were made. */
  start(): void {
    for (const part of this.#parts) part.start?.();
  }

  /** Tells the parts in the order in which they were made. */
  onApplied(): void {
    for (const part of this.#observers) part.onApplied?.();
  }

  /** Stops the newest part first, because parts use older ones. */
  stop(): void {
    for (const part of this.#parts.toReversed()) part.stop?.();
  }
}

/**
 * Keeps history for watchers that were synced when a revision was committed but have not received it
 * yet. A compaction takes effect for everybody else at once, but removes no rows while it is pinned.
 */
import type {
  ChangeReadOutcome,
  ChangeSource,
  ChangeVisit,
  HistoryPin,
  PinnableChangeSource,
} from "../types.ts";
import type { Watcher } from "./watcher.ts";

/** Starts the timer that limits how long watchers may hold a pin. */
export type PinTimer = (expire: () => void) => { cancel(): void };

/** A pin that is released when its last holder leaves, or when it expires. */
export class SharedPin {
  readonly pin: HistoryPin;
  readonly #held: Set<SharedPin>;
  #holderCount = 1;
  #timer: ReturnType<PinTimer> | null = null;

  /** The caller is the first holder. The pin is in `held` until it is released. */
  constructor(pin: HistoryPin, held: Set<SharedPin>) {
    this.pin = pin;
    this.#held = held;
    held.add(this);
  }

  get isValid(): boolean {
    return this.#held.has(this) && !this.pin.isLost();
  }

  /** Adds a holder that depends on a client. The first one starts the timer. */
  join(startTimer: PinTimer | null): void {
    this.#holderCount++;
    this.#timer ??= startTimer?.(() => this.#release()) ?? null;
  }

  leave(): void {
    if (--this.#holderCount > 0) return;
    this.#timer?.cancel();
    this.#release();
  }

  /** Releases the pin before its timer fires. A pin without a timer does not depend on a client, and stays. */
  expire(): void {
    if (this.#timer === null) return;
    this.#timer.cancel();
    this.#release();
  }

  #release(): void {
    if (this.#held.delete(this)) this.pin.release();
  }
}

/** Reads as far back as the oldest pin allows. Callers check what each watcher may see of that. */
export class PinnedHistory implements ChangeSource {
  startTimer: PinTimer | null = null;
  readonly store: PinnableChangeSource;
  /** Pins that are not released, the oldest first. */
  readonly #held = new Set<SharedPin>();

  constructor(store: PinnableChangeSource) {
    this.store = store;
  }

  revision(): number {
    return this.store.revision();
  }

  compactRevision(): number {
    return this.#oldestPin()?.compactRevision ?? this.store.compactRevision();
  }

  readChanges(revision: number, sub: number, visit: ChangeVisit): ChangeReadOutcome {
    return this.store.readChanges(revision, sub, visit, this.#oldestPin());
  }

  recordAt(key: Uint8Array, revision: number): Uint8Array | undefined {
    return this.store.recordAt(key, revision, this.#oldestPin());
  }

  pin(): SharedPin {
    return new SharedPin(this.store.pinHistory(), this.#held);
  }

  /**
   * Lets a synced watcher hold the pin while it reads history from `revision` on, unless that was
   * compacted before the pin was taken or the watcher was created.
   */
  attach(watcher: Watcher, shared: SharedPin, revision: number): void {
    if (revision <= Math.max(shared.pin.compactRevision, watcher.initialCompactRevision)) return;
    shared.join(this.startTimer);
    watcher.pin = shared;
  }

  expirePins(): void {
    for (const shared of this.#held) shared.expire();
  }

  detach(watcher: Watcher): void {
    watcher.pin?.leave();
    watcher.pin = null;
  }

  /** Returns the compact revision that applies to a watcher. */
  compactRevisionFor({ pin }: Watcher): number {
    return pin?.isValid ? pin.pin.compactRevision : this.store.compactRevision();
  }

  /**
   * Returns whether a watcher that is behind must be canceled. At exactly the compact revision, only
   * the previous values are gone. etcd leaves them out, but a watcher that was synced expects them.
   */
  isCompactedFor(watcher: Watcher): boolean {
    const needsPrevious = watcher.pin !== null && watcher.withPrevious;
    return watcher.nextRevision - Number(needsPrevious) < this.compactRevisionFor(watcher);
  }

  #oldestPin(): HistoryPin | undefined {
    if (this.#held.size === 0) return undefined;
    for (const { pin } of this.#held) if (!pin.isLost()) return pin;
    return undefined;
  }
}

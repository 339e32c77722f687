/**
 * Finds the prefixes that take the most space, and how they grew in the last hour. It samples the store in the
 * background and caches the result for a while.
 */
import { budget } from "../../base/budget.ts";
import type { Background, Clock } from "../../io/index.ts";
import type { PrefixSpace, Store } from "../../mvcc/index.ts";

export interface SpaceUsageParts {
  readonly store: Store;
  readonly background: Background;
  readonly clock: Clock;
  /** Calls `run` once the disk of the database responds. */
  readonly whenReadable: (run: () => void) => void;
  /** Returns the space that the keys take, including their history. */
  readonly keyBytes: () => number;
}

const KEPT_MS = 10_000;
/** A sample is not kept if the keys have since grown or shrunk by more than this fraction. */
const KEPT_CHANGE_PART_MAX = 0.1;
const FOLLOW_MS = 600_000;
const FOLLOWED_MAX = 6;
/** Smaller changes may come from the samples alone. */
const CHANGE_PART_MIN = 0.03;

/** Sizes of the prefixes at a time. */
interface Sizes {
  readonly atMs: number;
  readonly byPrefix: ReadonlyMap<string, PrefixSpace>;
}

export class SpaceUsage {
  readonly #parts: SpaceUsageParts;
  #prefixes: readonly PrefixSpace[] = [];
  #takenMs = Number.NEGATIVE_INFINITY;
  /** Space of the keys when the sample began. */
  #sampledBytes = 0;
  /** Callers that wait for the sample being taken. */
  readonly #waiting: ((prefixes: readonly PrefixSpace[]) => void)[] = [];
  /** Sizes of the last hour, the oldest first. */
  readonly #followed: Sizes[] = [];
  #isFollowing = false;

  constructor(parts: SpaceUsageParts) {
    this.#parts = parts;
  }

  /** Notes the sizes when the last ones are old enough. Called every few seconds. */
  follow(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    const isEarly = nowMs < (this.#followed.at(-1)?.atMs ?? -FOLLOW_MS) + FOLLOW_MS;
    if (isEarly || this.#isFollowing) return;
    this.#isFollowing = true;
    this.#parts.whenReadable(() =>
      this.read((prefixes) => {
        this.#isFollowing = false;
        const byPrefix = new Map(prefixes.map((each) => [each.prefix, each]));
        this.#followed.push({ atMs: nowMs, byPrefix });
        if (this.#followed.length > FOLLOWED_MAX) this.#followed.shift();
      }),
    );
  }

  /** Returns the space of keys and history that the prefixes do not explain, such as the unused parts of pages. */
  unattributedBytes(prefixes: readonly PrefixSpace[]): number {
    return Math.max(
      0,
      this.#parts.keyBytes() - prefixes.reduce((sum, { bytes }) => sum + bytes, 0),
    );
  }

  /** Time over which `growthOf` looks; 0 while nothing is known. */
  get followedSeconds(): number {
    const [first] = this.#followed;
    return first === undefined ? 0 : (this.#parts.clock.monotonicMs() - first.atMs) / 1000;
  }

  growthOf({ prefix, bytes, errorBytes }: PrefixSpace): number {
    const before = this.#followed[0]?.byPrefix.get(prefix);
    const grown = bytes - (before?.bytes ?? 0);
    const noiseBytes = bytes * CHANGE_PART_MIN + Math.hypot(errorBytes, before?.errorBytes ?? 0);
    return Math.abs(grown) < noiseBytes ? 0 : grown;
  }

  /** Calls `done` with the prefixes, the largest first. */
  read(done: (prefixes: readonly PrefixSpace[]) => void): void {
    const { store, background, clock, keyBytes } = this.#parts;
    const bytes = keyBytes();
    const hasChanged = Math.abs(bytes - this.#sampledBytes) > bytes * KEPT_CHANGE_PART_MAX;
    if (!hasChanged && clock.monotonicMs() - this.#takenMs < KEPT_MS) {
      done(this.#prefixes);
      return;
    }
    this.#waiting.push(done);
    if (this.#waiting.length > 1) return;
    const sample = store.beginSpaceSample();
    const step = (): boolean => {
      if (!sample.step()) return true;
      this.#prefixes = sample.result();
      this.#takenMs = clock.monotonicMs();
      this.#sampledBytes = bytes;
      return false;
    };
    const finish = (): boolean => {
      this.#waiting.shift()?.(this.#prefixes);
      return this.#waiting.length > 0;
    };
    const task = (): boolean => {
      // A step waits while an entry is partly applied, and then runs before the next one begins.
      store.whenSettled(() => {
        budget.renew();
        background.add(step() ? task : finish);
      });
      return false;
    };
    background.add(task);
  }
}

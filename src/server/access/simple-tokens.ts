/**
 * Keeps the tokens of `--auth-token=simple`: random texts that stand for a user, in the memory of
 * every member. The log carries each new token, so all members know it. A token expires when it is
 * not used for a while.
 *
 * A token ends with the index of the log entry that brings it, such as `.123`. So a member that is
 * behind can tell a token that it has yet to learn from an invalid one, and lets the caller wait.
 */

import { budget } from "../../base/budget.ts";
import { type Clock, GraceClock, type Random, type Timer } from "../../io/index.ts";
import type { Identity } from "../../state/auth/index.ts";
import type { SharedTokens, TokenProvider } from "./token-provider.ts";

interface Token {
  readonly userName: string;
  /** Monotonic milliseconds. */
  expiresMs: number;
}

interface Waiter {
  readonly index: number;
  readonly untilMs: number;
  readonly go: () => void;
}

export interface SimpleTokensParts {
  readonly clock: Clock;
  readonly random: Random;
  /** Tokens expire when they are not used for this long. */
  readonly ttlMs: number;
  readonly appliedIndex: () => number;
}

const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const LETTER_COUNT = 16;
/** Random bytes from here on are skipped, because they would favour the first letters. */
const BYTE_END = Math.floor(256 / LETTERS.length) * LETTERS.length;
const SWEEP_MS = 1000;
/**
 * Longest wait for a token to arrive, in milliseconds. It is no longer than a request may take,
 * because anybody can invent a token with a future index.
 */
const WAIT_MS_MAX = 7000;
const WAITING_MAX = 10_000;
/**
 * Most tokens that one user can hold. One more invalidates the user's oldest token, whose client
 * then logs in again. Without this bound, clients that log in for each request would fill the
 * memory of all members.
 */
const TOKENS_PER_USER_MAX = 20_000;
/**
 * Above this number of tokens in total, a user with more than CROWDED_TOKENS_PER_USER
 * loses the oldest token for each new one.
 */
const CROWDED_TOKENS = 100_000;
const CROWDED_TOKENS_PER_USER = 100;
const INDEX = /\.(\d{1,15})$/;

export class SimpleTokens implements TokenProvider, SharedTokens {
  readonly shared = this;
  readonly #parts: SimpleTokensParts;
  readonly #grace: GraceClock;
  readonly #tokens = new Map<string, Token>();
  /** Tokens of each user, oldest first. */
  readonly #tokensOf = new Map<string, Set<string>>();
  #waiting: Waiter[] = [];
  /** Lowest index that a waiter needs. */
  #awaitedIndex = Number.POSITIVE_INFINITY;
  /** Tokens that the current sweep has yet to visit, or null between sweeps. */
  #unswept: Iterator<[string, Token]> | null = null;
  #timer: Timer | null = null;

  constructor(parts: SimpleTokensParts) {
    this.#parts = parts;
    this.#grace = new GraceClock(parts.clock);
  }

  /**
   * Returns random letters that nobody can guess. The state machine appends the index of the log
   * entry.
   */
  create(_identity: Identity, done: (token: string) => void): void {
    const bytes = new Uint8Array(LETTER_COUNT);
    let letters = "";
    while (letters.length < LETTER_COUNT) {
      this.#parts.random.fill(bytes);
      for (const byte of bytes) {
        if (byte < BYTE_END && letters.length < LETTER_COUNT)
          letters += LETTERS[byte % LETTERS.length];
      }
    }
    done(letters);
  }

  assign(userName: string, token: string): void {
    const { clock, ttlMs } = this.#parts;
    this.#tokens.set(token, { userName, expiresMs: clock.monotonicMs() + ttlMs });
    const own = this.#tokensOf.get(userName) ?? new Set();
    this.#tokensOf.set(userName, own.add(token));
    const ownMax =
      this.#tokens.size > CROWDED_TOKENS ? CROWDED_TOKENS_PER_USER : TOKENS_PER_USER_MAX;
    if (own.size > ownMax) this.#forget(own.values().next().value!, userName);
    this.#sweepLater();
  }

  identityOf(text: string, authRevision: number): Identity | null {
    const { clock, ttlMs } = this.#parts;
    const token = this.#tokens.get(text);
    if (token === undefined || token.expiresMs <= this.#grace.expiredUpToMs()) return null;
    token.expiresMs = clock.monotonicMs() + ttlMs;
    return { userName: token.userName, authRevision };
  }

  isDecided(token: string): boolean {
    return this.#tokens.has(token) || indexOf(token) <= this.#parts.appliedIndex();
  }

  whenDecided(token: string, go: () => void): void {
    if (this.#waiting.length >= WAITING_MAX) {
      go();
      return;
    }
    const untilMs = this.#parts.clock.monotonicMs() + WAIT_MS_MAX;
    const index = indexOf(token);
    this.#waiting.push({ index, untilMs, go });
    this.#awaitedIndex = Math.min(this.#awaitedIndex, index);
    this.#sweepLater();
  }

  onApplied(): void {
    if (this.#awaitedIndex <= this.#parts.appliedIndex()) this.#release(Number.NEGATIVE_INFINITY);
  }

  revoke(userName: string | null): void {
    if (userName === null) {
      this.#tokens.clear();
      this.#tokensOf.clear();
      return;
    }
    const own = this.#tokensOf.get(userName) ?? new Set<string>();
    for (const text of own) this.#tokens.delete(text);
    budget.spend(own.size / 4);
    this.#tokensOf.delete(userName);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#release(Number.POSITIVE_INFINITY);
  }

  #forget(text: string, userName: string): void {
    this.#tokens.delete(text);
    const own = this.#tokensOf.get(userName)!;
    own.delete(text);
    if (own.size === 0) this.#tokensOf.delete(userName);
  }

  #release(nowMs: number): void {
    const appliedIndex = this.#parts.appliedIndex();
    const isOver = ({ index, untilMs }: Waiter) => index <= appliedIndex || untilMs <= nowMs;
    const over = this.#waiting.filter(isOver);
    if (over.length === 0) return;
    this.#waiting = this.#waiting.filter((waiter) => !isOver(waiter));
    this.#awaitedIndex = Math.min(...this.#waiting.map(({ index }) => index));
    for (const { go } of over) go();
  }

  #sweepLater(): void {
    this.#timer ??= this.#grace.scheduleCheck(SWEEP_MS, () => this.#sweep());
  }

  #sweep(): void {
    this.#timer = null;
    const nowMs = this.#grace.expiredUpToMs();
    this.#unswept ??= this.#tokens.entries();
    budget.renew();
    for (let next = this.#unswept.next(); !next.done; next = this.#unswept.next()) {
      const [text, { userName, expiresMs }] = next.value;
      if (expiresMs <= nowMs) this.#forget(text, userName);
      budget.spend(expiresMs <= nowMs ? 0.5 : 0.05);
      if (!budget.isSpent()) continue;
      this.#timer = this.#parts.clock.setTimer(1, () => this.#sweep());
      return;
    }
    this.#unswept = null;
    this.#release(nowMs);
    if (this.#tokens.size > 0 || this.#waiting.length > 0) this.#sweepLater();
  }
}

/** Returns the index in the token, or 0 for a text without one, which no entry will ever bring. */
function indexOf(token: string): number {
  return Number(INDEX.exec(token)?.[1] ?? 0);
}

/** One location that this process has opened: its member, which is started on demand, and its clients. */
import type { EmbeddedLink } from "../index.ts";
import type { ConnectOptions, Kv } from "../public/index.ts";
import { keepAliveDuring } from "./clock.ts";
import { connectStore } from "./connect-store.ts";
import { setHistory } from "./set-history.ts";

/** A running member that does not keep the program alive. */
export interface StoreMember extends Pick<EmbeddedLink, "awaitsReturn"> {
  readonly url: string;
  /** Aborts with a MemberError when the member has exited. */
  readonly signal: AbortSignal;
  /** Differs between two members if the second one has another store, or a copy of the first one's. */
  readonly storeId?: string;
  /** If the member's files are no longer those at its location, gives the member up, which aborts `signal`. */
  verify?(): void;
  /** Throws if the data is gone, so that a restart would continue with an empty store. */
  checkRestart?(): void;
  /** Returns whether another program is attached to the member. */
  isShared?(): boolean;
  /** Stops the member, unless other programs use it. */
  release(): Promise<void>;
}

export interface StoreParts {
  /** `isRestart` is true if the clients may still hold leases of an earlier member. */
  readonly start: (isRestart: boolean) => Promise<StoreMember>;
  /** Whether another member would continue with the same data. */
  readonly isDurable: boolean;
  readonly onClosed: () => void;
}

export class OpenStore {
  readonly #parts: StoreParts;
  #member: StoreMember | null = null;
  #starting: Promise<StoreMember> | null = null;
  #released: Promise<unknown> = Promise.resolve();
  #openCount = 0;
  #generation = 0;
  readonly #link: EmbeddedLink = {
    locate: async () => {
      this.#member?.verify?.();
      if (this.#member?.signal.aborted && this.#starting === null) this.#member.checkRestart?.();
      return (await this.#runningMember()).url;
    },
    awaitsReturn: (waitedMs, timeoutMs) => this.#member?.awaitsReturn(waitedMs, timeoutMs) ?? true,
    generation: () => this.#generation,
  };

  constructor(parts: StoreParts) {
    this.#parts = parts;
  }

  /** Returns a client that can be closed without affecting the others. Closing the last one releases the member. */
  async open(options: ConnectOptions | undefined, history: string | null): Promise<Kv> {
    this.#openCount++;
    let kv: Kv;
    try {
      this.#member?.verify?.();
      const { url } = await this.#runningMember();
      const idempotencyKeys = this.#parts.isDurable;
      kv = connectStore(
        { storeUrls: url, embedded: this.#link, idempotencyKeys, isShared: true },
        options,
      );
    } catch (error) {
      await this.#leave();
      throw error;
    }
    const closeClient = kv.close.bind(kv);
    let closed: Promise<void> | null = null;
    kv.close = () => {
      closed ??= closeClient().finally(() => this.#leave());
      return closed;
    };
    if (options?.signal?.aborted) await kv.close();
    else if (history !== null) {
      const isShared = (): boolean => this.#member?.isShared?.() ?? false;
      await setHistory(kv, history, isShared).catch(async (error: unknown) => {
        await kv.close();
        throw error;
      });
    }
    return kv;
  }

  async #runningMember(): Promise<StoreMember> {
    if (this.#member !== null) {
      const { aborted, reason } = this.#member.signal;
      if (!aborted) return this.#member;
      // Another member would start empty, or take the archive away from its successor.
      if (!this.#parts.isDurable || reason.code === "REPLACED") throw reason;
    }
    this.#starting ??= keepAliveDuring(this.#start());
    return this.#starting;
  }

  async #start(): Promise<StoreMember> {
    try {
      await this.#released;
      const previous = this.#member;
      this.#member = await this.#parts.start(previous !== null);
      if (previous !== null && previous.storeId !== this.#member.storeId) this.#generation++;
      return this.#member;
    } finally {
      this.#starting = null;
    }
  }

  async #leave(): Promise<void> {
    // A member that a call is starting must be released too. That call reports a failure.
    while (this.#starting !== null) await this.#starting.catch(() => {});
    if (--this.#openCount > 0) return;
    const member = this.#member;
    this.#member = null;
    const released = keepAliveDuring(member?.release());
    this.#released = released.catch(() => {});
    try {
      await released;
    } finally {
      if (this.#openCount === 0) this.#parts.onClosed();
    }
  }
}

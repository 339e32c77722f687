/**
 * Keeps one of a browser's six HTTP/1.1 connections to a server free of ordinary calls. The browser queues all further
 * requests, so a lease would expire while its renewal waits behind the page's own reads.
 */
const SLOTS = 5;

/** The browser's limit applies to all clients of the page together. */
const slotsOfHosts = new Map<string, ConnectionSlots>();

export class ConnectionSlots {
  readonly #waiting = new Set<() => void>();
  #callCount = 0;
  #streamCount = 0;

  static of(url: string): ConnectionSlots {
    const { host } = new URL(url);
    if (!slotsOfHosts.has(host)) slotsOfHosts.set(host, new ConnectionSlots());
    return slotsOfHosts.get(host)!;
  }

  /** Returns the function that frees the slot. A stream may never end, so it does not wait, and calls keep one slot. */
  take(isStream: boolean, signal: AbortSignal): Promise<() => void> {
    const count = (change: number): void => {
      if (isStream) this.#streamCount += change;
      else this.#callCount += change;
    };
    const free = (): void => {
      count(-1);
      this.#admit();
    };
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const start = (): void => {
        count(1);
        resolve(free);
      };
      signal.addEventListener("abort", () => this.#waiting.delete(start) && reject(signal.reason));
      if (isStream) start();
      else this.#waiting.add(start);
      this.#admit();
    });
  }

  #admit(): void {
    for (const start of this.#waiting) {
      if (this.#callCount > 0 && this.#callCount + this.#streamCount >= SLOTS) return;
      this.#waiting.delete(start);
      start();
    }
  }
}

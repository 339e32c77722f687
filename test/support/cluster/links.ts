// The state of the network between members: per ordered pair, whether bytes pass and how fast. Proxies read it and
// are told when it changes; faults write it.

/** drop: bytes and closings wait, as packets would. reset: connections break and new ones are refused. */
export type Cut = "none" | "drop" | "reset";

export interface Link {
  readonly cut: Cut;
  readonly delayMs: number;
  /** 0: no limit. */
  readonly bytesPerSecond: number;
  /** One byte of every chunk arrives changed. */
  readonly isGarbled: boolean;
  /** A larger chunk blocks its connection, as on a path that drops large packets. */
  readonly chunkBytesMax: number;
  /** Whether new connections hang, as behind a stateful firewall. */
  readonly dropsDials: boolean;
  /** Whether the connections that the sender opens break at its end, as behind a rule that rejects outgoing traffic. */
  readonly resetsDials: boolean;
  /** Whether the sender's call-backs fail, so that its peer must dial, as for a member behind NAT. */
  readonly blocksCallBacks: boolean;
}

export const CLEAR_LINK: Link = {
  cut: "none",
  delayMs: 0,
  bytesPerSecond: 0,
  isGarbled: false,
  chunkBytesMax: Infinity,
  dropsDials: false,
  resetsDials: false,
  blocksCallBacks: false,
};

export class Links {
  readonly #links = new Map<string, Link>();
  readonly #listeners = new Set<() => void>();

  of(from: string, to: string): Link {
    return this.#links.get(`${from}>${to}`) ?? CLEAR_LINK;
  }

  /** A cut one way only drops: a connection cannot break for one of its ends. */
  set(from: string, to: string, change: Partial<Link>): void {
    this.#links.set(`${from}>${to}`, { ...this.of(from, to), ...change });
    this.#tell();
  }

  setBoth(a: string, b: string, change: Partial<Link>): void {
    this.set(a, b, change);
    this.set(b, a, change);
  }

  heal(): void {
    this.#links.clear();
    this.#tell();
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #tell(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}

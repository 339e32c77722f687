// A store for express-rate-limit: app.use(rateLimit({ store: new RateLimitStore(kv), windowMs: 1000, limit: 5 }))
// Get the client with open("./store", { history: "1h" }), so that old counts do not fill the store.
export class RateLimitStore {
  #counters;
  #ttl;

  /** Each limiter needs its own prefix. */
  constructor(kv, prefix = "limits/") {
    this.prefix = prefix;
    this.#counters = kv.namespace(prefix);
  }

  init({ windowMs }) {
    this.#ttl = `${windowMs}ms`;
  }

  async increment(key) {
    const count = await this.#counters.increment([key], 1, { ttl: this.#ttl });
    const entry = await this.#counters.get([key]);
    // A late decrement starts the next window below zero, but the limiter requires a positive count.
    return {
      totalHits: Math.max(1, count),
      resetTime: entry === null ? new Date() : entry.expiresAt,
    };
  }

  /** If the window has just ended, this call creates the counter, which would never expire without the TTL. */
  async decrement(key) {
    await this.#counters.increment([key], -1, { ttl: this.#ttl });
  }

  async resetKey(key) {
    await this.#counters.delete([key]);
  }
}

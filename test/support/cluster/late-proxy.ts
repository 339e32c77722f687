// An HTTP proxy in front of a bucket, which executes some requests late, twice or never.

import { SeededRandom } from "../../../src/io/testing/seeded-random.ts";

/**
 * `late` fails, and takes effect afterwards. `repeated` succeeds, and takes effect again later. `doubled` is executed
 * twice in a row, and gets the second response. `unanswered` takes effect and fails, and `dropped` only fails.
 */
const FAULTS = ["late", "late", "repeated", "repeated", "doubled", "unanswered", "dropped"];
const FAULT_CHANCES = { read: 0.05, write: 0.3 };
const LATE_MS_MIN = 100;
const LATE_MS_MAX = 300_000;

export class LateProxy {
  /** Number of faults by their kind and method, and of the late requests that have arrived. */
  counts = new Map();
  #target;
  #random;
  /** The requests that are still on their way. Each is a function that delivers it. */
  #pending = new Set();
  #timers = [];
  #server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    fetch: (request) => this.#handle(request).catch(() => new Response(null, { status: 502 })),
  });
  origin = this.#server.url.origin;

  constructor(target, seed) {
    this.#target = target;
    this.#random = new SeededRandom(seed);
  }

  async [Symbol.asyncDispose]() {
    for (const timer of this.#timers) clearTimeout(timer);
    await this.#server.stop(true);
  }

  async #handle(request) {
    const random = this.#random;
    const { method, headers } = request;
    const { pathname, search } = new URL(request.url);
    const body = method === "PUT" ? await request.bytes() : undefined;
    const send = async () => {
      const response = await fetch(this.#target + pathname + search, { method, headers, body });
      return new Response(await response.bytes(), response);
    };
    // An old request does the most harm between two steps of a failover.
    if (method === "PUT" && pathname.includes("/records/"))
      for (const deliver of this.#pending) if (random.chance(0.2)) deliver();
    if (!random.chance(FAULT_CHANCES[method === "GET" ? "read" : "write"])) return send();
    const fault = random.pick(FAULTS);
    this.#count(`${fault} ${method}`);
    if (fault === "late" || fault === "repeated") this.#sendLater(method, send);
    if (fault === "doubled" || fault === "unanswered") await send();
    if (fault === "repeated" || fault === "doubled") return send();
    // The sender gives up after an error, or after its own timeout.
    if (random.chance(0.3) && !request.signal.aborted)
      await new Promise((resolve) => request.signal.addEventListener("abort", resolve));
    return new Response(null, { status: 504 });
  }

  #sendLater(method, send) {
    const deliver = () => {
      if (!this.#pending.delete(deliver)) return;
      send().then(
        () => this.#count(`arrived ${method}`),
        () => {},
      );
    };
    this.#pending.add(deliver);
    const delayMs = LATE_MS_MIN * (LATE_MS_MAX / LATE_MS_MIN) ** this.#random.next();
    this.#timers.push(setTimeout(deliver, delayMs));
  }

  #count(name) {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }
}

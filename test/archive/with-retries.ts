import { BunRandom } from "../../src/io/bun/index.ts";
import { RetryingStore, SystemClock } from "../../src/io/index.ts";

/** Returns a backend as the product uses it. */
export function withRetries(backend) {
  return new RetryingStore(backend, new SystemClock(), new BunRandom());
}

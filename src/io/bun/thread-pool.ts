/** The runtime's threads for blocking work, on which the log is synced too. */
import { availableParallelism } from "node:os";

/** Returns the number of threads that may be given to a kind of work that can hang. */
export function shareOfThreads(share: number): number {
  const threads = Number(process.env.UV_THREADPOOL_SIZE) || availableParallelism();
  return Math.max(1, Math.floor(threads * share));
}

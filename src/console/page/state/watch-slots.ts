/**
 * Limits the number of tabs that watch over HTTP/1. A browser has six connections to a host for all of its tabs,
 * and each watch occupies one, so the oldest watch gives way before other requests would have to wait.
 */

export const WATCHES_MAX = 4;

/** Announces a watch until the signal ends it, and calls `onDisplaced` if too many newer ones are running. */
export function holdWatchSlot(signal: AbortSignal, onDisplaced: () => void): void {
  // With HTTP/2 and HTTP/3, all requests share one connection. A proxy may have TLS without them.
  const [page] = performance.getEntriesByType("navigation") as PerformanceNavigationTiming[];
  if (/^h[23]/.test(page?.nextHopProtocol ?? "")) return;
  const channel = new BroadcastChannel("cairn watches");
  const own = crypto.getRandomValues(new Uint32Array(2)).join();
  const newer = new Set<string>();
  channel.onmessage = ({ data: { id, isRunning } }) => {
    if (isRunning) newer.add(id);
    else newer.delete(id);
    if (newer.size >= WATCHES_MAX) onDisplaced();
  };
  channel.postMessage({ id: own, isRunning: true });
  const release = (): void => channel.postMessage({ id: own, isRunning: false });
  addEventListener("pagehide", release, { signal });
  signal.addEventListener("abort", () => {
    release();
    channel.close();
  });
}

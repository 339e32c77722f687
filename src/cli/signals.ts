/**
 * Signals that end a process by default but that Go programs ignore. Parents, timers and tools send
 * them.
 */
const HARMLESS = [
  "SIGUSR1",
  "SIGUSR2",
  "SIGALRM",
  "SIGVTALRM",
  "SIGPROF",
  "SIGIO",
  "SIGXCPU",
] as const;

export function liveThroughSignals(): void {
  for (const signal of HARMLESS) process.on(signal, () => {});
}

/**
 * Calls `stop` at each SIGINT or SIGTERM instead of ending the process. The returned function
 * removes the handlers.
 */
export function onInterrupt(stop: (signal: "SIGINT" | "SIGTERM") => void): () => void {
  process.on("SIGINT", stop);
  process.on("SIGTERM", stop);
  return () => {
    process.off("SIGINT", stop);
    process.off("SIGTERM", stop);
  };
}

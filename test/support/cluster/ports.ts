// Free ports below the range that the kernel gives to outgoing connections, so that a member that is started again
// finds its port free. Test processes that run side by side each have their own, for the same reason.

import { createServer } from "node:net";

const portMin = 15_000;
const portCount = 17_000;
const attemptsMax = 200;
/** Maximum number of test processes that can run side by side. */
export const WORKERS_MAX = 8;
/** 0 outside of `bun test --parallel`. */
const processNumber = Number(process.env.JEST_WORKER_ID ?? 0) % WORKERS_MAX;
const given = new Set<number>();

/** Not given before by this process, and free a moment ago. */
export async function freePort(): Promise<number> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const group = Math.floor((Math.random() * portCount) / WORKERS_MAX);
    const port = portMin + group * WORKERS_MAX + processNumber;
    if (given.has(port)) continue;
    given.add(port);
    if (await isFree(port)) return port;
    given.delete(port);
  }
  throw new Error("no free port found");
}

export async function freePortPair(): Promise<[number, number]> {
  return [await freePort(), await freePort()];
}

/** For a long run that starts clusters again and again. */
export function releasePort(port: number): void {
  given.delete(port);
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}

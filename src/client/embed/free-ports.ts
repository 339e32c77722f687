import { type AddressInfo, createServer } from "node:net";
import { MemberError } from "./member-error.ts";

const ATTEMPTS = 5;
const IN_USE = "address already in use";

/** Calls `start` with free ports, and again with others if another program took one of them first. */
export async function onFreePorts<Result>(
  count: number,
  start: (ports: readonly number[]) => Promise<Result>,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await start(await freePorts(count));
    } catch (error) {
      if (!isPortTaken(error) || attempt === ATTEMPTS) throw error;
    }
  }
}

export function isPortTaken(error: unknown): boolean {
  return error instanceof MemberError && error.message.includes(IN_USE);
}

/** Returns ports of 127.0.0.1 that nobody uses at this moment, all different. */
async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer());
  const ports = await Promise.all(
    servers.map(
      (server) =>
        new Promise<number>((resolve, reject) => {
          server.once("error", reject);
          // Without `exclusive`, all workers of a Node cluster would get the same port.
          server.listen({ port: 0, host: "127.0.0.1", exclusive: true }, () =>
            resolve((server.address() as AddressInfo).port),
          );
        }),
    ),
  );
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports;
}

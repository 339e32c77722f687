// The barrier for the background work of members. A test calls it before it reads or changes the files of a running
// member, or relies on the contents of its archive.

import { probe } from "./member-process.ts";
import { until } from "./until.ts";

/**
 * Waits until these members have applied every write that was acknowledged before the call, have committed it to their
 * database files, and have trimmed their logs if that is due. If the leader is among them, its archive can then
 * restore those writes. The cluster needs a quorum, and must not be under a continuous load.
 */
export async function settle(...clientUrls: string[]): Promise<void> {
  let pending: string[] = [];
  try {
    await until(async () => {
      pending = (await Promise.all(clientUrls.map(pendingWork))).flat();
      return pending.length === 0;
    });
  } catch (cause) {
    throw new Error(`the members did not settle: ${pending.join(", ")}`, { cause });
  }
}

async function pendingWork(url: string): Promise<string[]> {
  // The linearizable read makes a follower catch up with the leader's commit index.
  if ((await probe(`${url}/readyz/linearizable_read`)) === null) return [`${url} cannot read`];
  const variables = await probe(`${url}/debug/vars`);
  if (variables === null) return [`${url} does not respond`];
  return JSON.parse(variables).pending_work.map((work) => `${work} on ${url}`);
}

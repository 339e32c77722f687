/** Counts the elections and the lost leases during a measurement. */
import { Client, renewLease } from "../../../../src/client/index.ts";
import { BunClock } from "../../../../src/io/bun/index.ts";
import { type Cluster, retry } from "../cluster.ts";
import type { Figures } from "../load.ts";

/** Longer than the timeout of both stores, so that their own errors end a call. */
export const CALL = { timeoutMs: 10_000, isRetried: false };
const LEASE_SECONDS = 5;
const RENEWAL_MS = 1000;

export function connect(cluster: Cluster, url: string = cluster.url): Client & Disposable {
  const client = new Client({ clock: new BunClock(), endpoints: [url], tls: cluster.target.tls });
  return Object.assign(client, { [Symbol.dispose]: () => client.close() });
}

/** Renews one lease at each of `urls` while `work` runs. Each has a connection of its own. */
export async function observe(
  cluster: Cluster,
  work: () => Promise<Figures>,
  urls: readonly string[] = cluster.urls,
): Promise<Figures> {
  using stack = new DisposableStack();
  const clients = urls.map((url) => stack.use(connect(cluster, url)));
  const readTerm = async () => {
    const states = await Promise.all(
      clients.map((client) => retry(() => client.maintenance.status({}, CALL))),
    );
    return Math.max(...states.map(({ raftTerm }) => Number(raftTerm)));
  };
  const keepLease = async (client: Client) => {
    const { ID } = await retry(() => client.lease.leaseGrant({ TTL: LEASE_SECONDS }, CALL));
    const renew = () => renewLease(client, ID, CALL).catch(() => {});
    stack.adopt(setInterval(renew, RENEWAL_MS), clearInterval);
    return ID;
  };
  const ids = await Promise.all(clients.map(keepLease));
  const termBefore = await readTerm();
  const figures = await work();
  const leases = await Promise.all(
    ids.map((ID) => retry(() => clients[0]!.lease.leaseTimeToLive({ ID }, CALL))),
  );
  const lostLeases = leases.filter(({ TTL }) => TTL < 0).length;
  return { ...figures, elections: (await readTerm()) - termBefore, lostLeases };
}

/** Revokes the leases that a client has given up. An outage restarts their TTL, so they could block others for long. */
import { EtcdError } from "../../api/index.ts";
import { isRetriable, newBackoff, RETRY_DELAY_MS_MAX } from "../calls/retry.ts";
import type { EtcdClient } from "../etcd-client.ts";

const ATTEMPT_OPTIONS = { timeoutMs: 5000, mayRepeat: true, awaitsLeader: true };

/** Makes one attempt to revoke a lease. Returns false if a later attempt may succeed. */
export async function tryToRevoke(etcd: EtcdClient, ID: bigint): Promise<boolean> {
  try {
    await etcd.lease.leaseRevoke({ ID }, ATTEMPT_OPTIONS);
    return true;
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    return !isRetriable(error);
  }
}

/** Retries revocations one at a time until the client is closed. The program can exit between two attempts. */
export class Revocations {
  readonly #etcd: EtcdClient;
  /** Only leases whose grant succeeded, so the set does not grow during an outage. */
  readonly #pending = new Set<bigint>();
  /** Each lease starts a run that replaces the previous one, which in a Worker may have ended with its request. */
  #latestRun = 0;

  constructor(etcd: EtcdClient) {
    this.#etcd = etcd;
  }

  add(id: bigint): void {
    this.#pending.add(id);
    void this.#run(++this.#latestRun);
  }

  async #run(run: number): Promise<void> {
    const backoff = newBackoff();
    while (this.#pending.size > 0) {
      await new Promise<void>((resolve) => {
        this.#etcd.clock.setTimer(backoff.nextMs(RETRY_DELAY_MS_MAX), resolve).unref?.();
      });
      for (const id of this.#pending) {
        if (run !== this.#latestRun) return;
        if (!(await tryToRevoke(this.#etcd, id))) break;
        this.#pending.delete(id);
      }
    }
  }
}

/**
 * Removes the checkpoints that earlier versions stored in leases. An etcd member that makes no
 * checkpoints itself would renew such a lease only for the time left at the checkpoint, and its
 * keys would expire early. Deadlines are removed too, because etcd's renewals would not move them. A lease
 * whose deadline has passed at `nowMs` gets the shortest TTL, so that its keys do not live again, unless a
 * renewal in the log gives it a later deadline.
 */
import { decodeLease, encodeLease, ProtoWriter } from "../../../api/index.ts";
import type { Database } from "../../../database/index.ts";

export function removeCheckpoints(
  database: Database,
  nowMs: number = 0,
  laterDeadlineOf: (id: bigint) => number = () => 0,
): void {
  const changed: (readonly [key: Uint8Array, row: Uint8Array])[] = [];
  database.forEach("lease", (key, value) => {
    const lease = decodeLease(value);
    if (lease.RemainingTTL === 0 && lease.DeadlineMs === 0) return;
    const writer = new ProtoWriter(32);
    const deadlineMs = Math.max(lease.DeadlineMs, laterDeadlineOf(lease.ID));
    const hasExpired = lease.DeadlineMs > 0 && deadlineMs <= nowMs;
    encodeLease(writer, { ID: lease.ID, TTL: hasExpired ? 1 : lease.TTL });
    changed.push([key.slice(), writer.finish()]);
  });
  for (const [key, row] of changed) database.put("lease", key, row);
}

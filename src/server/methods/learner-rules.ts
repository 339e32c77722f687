/** Decides which requests a member without a vote serves. */
import { KEY_READS, METHODS, type RangeRequest, type TxnRequest } from "../../api/index.ts";
import { isReadOnlyTxn } from "../../state/machine/index.ts";

/** Methods that never change anything. Of the streams, only that of lease renewals does. */
const READS: ReadonlySet<string> = new Set(
  METHODS.filter((row) => row.isRead || (row.serverStream && row.name !== "LeaseKeepAlive")).map(
    (row) => row.name,
  ),
);

export function learnerServes(name: string, request: object, followsEtcd: boolean): boolean {
  if (followsEtcd) {
    if (name === "Txn") return isReadOnlyTxn(request as TxnRequest);
    // Only etcd's leader knows how long a lease has left. The rejection of MemberList sends `doctor` and other tools
    // to a voter, and they would otherwise take the follower for a learner that should be promoted.
    return READS.has(name) && name !== "LeaseTimeToLive" && name !== "MemberList";
  }
  if (name === "Status" || name === "Snapshot") return true;
  // As in etcd, an ordinary learner streams no ranges.
  const isKeyRead = name !== "RangeStream" && KEY_READS.some((each) => each === name);
  return isKeyRead && (request as RangeRequest).serializable;
}

/** Decides which requests a member without a vote serves. */
import {
  type AlarmRequest,
  AlarmRequestAlarmAction,
  KEY_READS,
  METHODS,
  type RangeRequest,
  ReceivedWrite,
  type RequestOp,
  type TxnRequest,
} from "../../api/index.ts";
import { isLargeTxn, isReadOnlyTxn } from "../../state/machine/index.ts";

/** Methods that never change anything. Of the streams, only that of lease renewals does. */
const READS: ReadonlySet<string> = new Set(
  METHODS.filter((row) => row.isRead || (row.serverStream && row.name !== "LeaseKeepAlive")).map(
    (row) => row.name,
  ),
);

export function learnerServes(name: string, request: object, followsEtcd: boolean): boolean {
  if (followsEtcd) {
    if (name === "Txn")
      return isReadOnlyTxn(request as TxnRequest) || isNestedRead(request as TxnRequest);
    if (name === "Alarm") return (request as AlarmRequest).action === AlarmRequestAlarmAction.GET;
    // Only etcd's leader knows how long a lease has left. The member list has only etcd's client URLs, so a client
    // that syncs its endpoints would leave the follower, and still write to etcd after the cutover.
    return READS.has(name) && name !== "LeaseTimeToLive" && name !== "MemberList";
  }
  if (name === "Status" || name === "Snapshot") return true;
  // As in etcd, an ordinary learner streams no ranges.
  const isKeyRead = name !== "RangeStream" && KEY_READS.some((each) => each === name);
  return isKeyRead && (request as RangeRequest).serializable;
}

/** A large transaction does not count, because only the path through the log checks one in steps. */
export function isNestedRead(request: TxnRequest): boolean {
  const isRead = ({ request_range, request_txn: txn }: Partial<RequestOp>): boolean =>
    txn ? txn.success.every(isRead) && txn.failure.every(isRead) : request_range !== undefined;
  if (request instanceof ReceivedWrite) return false;
  return !isLargeTxn(request) && isRead({ request_txn: request });
}

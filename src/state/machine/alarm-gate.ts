/**
 * Refuses commands that active alarms forbid. Alarms are replicated, so all members decide alike.
 */
import {
  AlarmType,
  decodeTxnRequest,
  type EtcdError,
  errCorrupt,
  errNoSpace,
  type TxnRequest,
} from "../../api/index.ts";
import type { Alarms } from "../cluster/index.ts";
import { type Command, CommandKind } from "./command.ts";
import { txnCost } from "./request-checks.ts";

const NOT_ON_CORRUPT_DATA: ReadonlySet<number> = new Set([
  CommandKind.put,
  CommandKind.deleteRange,
  CommandKind.txn,
  CommandKind.compaction,
  CommandKind.leaseGrant,
  CommandKind.leaseRevoke,
  CommandKind.deadlineGrant,
]);

/** `txn` is the request of a transaction, if the caller has decoded it already. */
export function alarmGate(alarms: Alarms, command: Command, txn?: TxnRequest): EtcdError | null {
  return (
    (alarms.isActive(AlarmType.CORRUPT) ? refuseOnCorruptData(command) : null) ??
    (alarms.isActive(AlarmType.NOSPACE) ? refuseOnFullDisk(command, takesSpace, txn) : null)
  );
}

export function refuseOnCorruptData({ kind }: Command): EtcdError | null {
  return NOT_ON_CORRUPT_DATA.has(kind) ? errCorrupt : null;
}

/**
 * Refuses a command on a full disk, but no transaction that takes no space, because it may free
 * some.
 */
export function refuseOnFullDisk(
  { kind, request }: Command,
  takesSpace: (request: TxnRequest) => boolean,
  decoded?: TxnRequest,
): EtcdError | null {
  const { put, txn, leaseGrant, deadlineGrant } = CommandKind;
  if (kind === txn) return takesSpace(decoded ?? decodeTxnRequest(request)) ? errNoSpace : null;
  return kind === put || kind === leaseGrant || kind === deadlineGrant ? errNoSpace : null;
}

export function takesSpace(request: TxnRequest): boolean {
  return txnCost(request) > 0;
}
